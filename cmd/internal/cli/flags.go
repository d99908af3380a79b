package cli

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"convoy/internal/lists"
	"convoy/internal/text"
	"convoy/job"
)

// keyAnnotation is the annotation with the job file's key that a flag sets.
const keyAnnotation = "convoy_key"

// SetsKey records that a flag sets a key of the job file. If a user types another program's
// name for the key, the error then suggests the flag.
func SetsKey(f *pflag.Flag, key string) {
	if f.Annotations == nil {
		f.Annotations = map[string][]string{}
	}
	f.Annotations[keyAnnotation] = []string{key}
}

func keyOf(f *pflag.Flag) string { return strings.Join(f.Annotations[keyAnnotation], "") }

// joined replaces "--flag true" by "--flag=true" for flags that need no value, because pflag
// would read the next word as an argument.
func joined(root *cobra.Command, args []string) []string {
	c, _, err := root.Find(args)
	if err != nil {
		return args
	}
	list := []string{} // for nil, cobra would read os.Args
	for i := 0; i < len(args); i++ {
		arg := args[i]
		if arg == "--" {
			return append(list, args[i:]...)
		}
		name, long := strings.CutPrefix(arg, "--")
		if f := c.Flags().Lookup(name); long && f != nil && f.NoOptDefVal == "true" && i+1 < len(args) {
			if value := strings.ToLower(args[i+1]); value == "true" || value == "false" {
				arg += "=" + value
				i++
			}
		}
		list = append(list, arg)
	}
	return list
}

// mistyped adds a suggestion to an error about the command line.
func mistyped(c *cobra.Command, args []string, err error) error {
	for _, a := range args {
		if name := strings.TrimLeft(a, "–—−"); name != a && name != "" { // a word processor's dashes
			return fmt.Errorf("%q begins with the wrong kind of dash: type --%s", a, strings.TrimLeft(name, "-"))
		}
	}
	for _, a := range args {
		name, _, _ := strings.Cut(strings.TrimPrefix(a, "-"), "=")
		if len(name) > 1 && a[0] == '-' && name[0] != '-' && c.Flags().Lookup(name) != nil {
			return fmt.Errorf("%s has one dash: type --%s", a, a[1:])
		}
	}
	if invalid, ok := errors.AsType[*pflag.InvalidValueError](err); ok && invalid.GetFlag().Name == "output" {
		switch pictures := pictureFlags(c); {
		case len(pictures) > 0 && isPicture(invalid.GetValue()):
			return fmt.Errorf("%w, or name a picture with %s", err, lists.Or(pictures))
		case c.Flag("out") != nil:
			return fmt.Errorf("%w, or name a path with --out", err)
		}
	}
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return err
	}
	name := cmp.Or(unknown.GetSpecifiedShortnames(), unknown.GetSpecifiedName())
	if near := nearFlag(c, name); near != "" {
		return fmt.Errorf("%w, did you mean --%s?", err, near)
	}
	if pictures := pictureFlags(c); len(pictures) > 0 && asksForPicture(c.Root(), name, args) {
		return fmt.Errorf("%w, did you mean %s?", err, lists.Or(pictures))
	}
	if remedy := job.Absent(name); remedy != "" && canSet(c, "") {
		return fmt.Errorf("%w: %s", err, remedy)
	}
	return err
}

// pictureUsage matches the help of a flag that names a picture to write, such as "SVG or PNG file for…".
var pictureUsage = regexp.MustCompile(`^(PNG|SVG)( or \w+)? file`)

// pictureFlags returns the flags of c that name a picture to write, with their dashes.
func pictureFlags(c *cobra.Command) (flags []string) {
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden && pictureUsage.MatchString(f.Usage) {
			flags = append(flags, "--"+f.Name)
		}
	})
	return flags
}

func isPicture(path string) bool {
	return slices.Contains([]string{".png", ".svg"}, strings.ToLower(filepath.Ext(path)))
}

// asksForPicture reports whether an unknown flag is probably meant to name a picture. That is so if
// its value is a picture's file, or if the flag names a picture in another command.
func asksForPicture(root *cobra.Command, name string, args []string) bool {
	flag := "--" + name
	for i, arg := range args {
		isValue := strings.HasPrefix(arg, flag+"=") || i > 0 && args[i-1] == flag
		if isValue && filepath.Ext(arg) != "" {
			return isPicture(arg)
		}
	}
	return slices.ContainsFunc(commandsBelow(root), func(c *cobra.Command) bool { return slices.Contains(pictureFlags(c), flag) })
}

// canSet reports whether c's --set takes a key, or any key for "". SetsKey can limit it to a group.
func canSet(c *cobra.Command, key string) bool {
	set := c.Flags().Lookup("set")
	return set != nil && strings.HasPrefix(key, keyOf(set))
}

// nearFlag returns the flag of c that a wrong name probably means, "" if there is none.
func nearFlag(c *cobra.Command, name string) string {
	var names []string
	byKey := ""
	key := job.Meant(name)
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		names = append(names, f.Name)
		if sets := keyOf(f); sets != "" && (sets == key || f.Name == key) {
			byKey = f.Name
		}
	})
	plain := strings.ToLower(strings.ReplaceAll(name, "_", "-"))
	isSuccessor := func(flag string) bool { return formerNames[flag] == plain }
	switch {
	case slices.Contains(names, plain):
		return plain
	case slices.ContainsFunc(names, isSuccessor):
		return lists.Find(names, isSuccessor)
	case byKey != "":
		return byKey
	case key == "input.resize" && slices.Contains(names, "input"): // the size of an image without a data set
		return "input"
	case plain == "input" && slices.Contains(names, "resize"):
		return "resize"
	case slices.Contains(names, key): // as workers is
		return key
	case key != "" && job.Absent(name) == "" && canSet(c, key):
		return "set " + key + "=VALUE"
	case plain == "classes" && slices.Contains(names, "class-names"):
		return "class-names"
	case plain == "force" && slices.Contains(names, "overwrite"):
		return "overwrite"
	case slices.Contains(names, "out") && slices.Contains([]string{"output-dir", "out-dir", "save-dir", "logdir", "log-dir", "default-root-dir"}, plain):
		return "out"
	}
	return text.ClosestWord(plain, names)
}

var (
	backquoted  = regexp.MustCompile("`[^`]*`")
	advisedFlag = regexp.MustCompile(`(?:^|[ (])--([a-z][a-z0-9-]*)`)
)

// placed returns a hint to append if a message suggests flags that c lacks. Such messages come from
// code that several commands share, and from other processes. args are the user's arguments, which
// a message may repeat. programs are the commands to search besides c's own.
func placed(c *cobra.Command, message string, args []string, programs ...*cobra.Command) (more string) {
	seen := strings.Join(args, " ") + " "
	for _, match := range advisedFlag.FindAllStringSubmatch(backquoted.ReplaceAllString(message, ""), -1) {
		name := match[1]
		if c.Flag(name) != nil || strings.Contains(seen, "--"+name+" ") {
			continue
		}
		seen += "--" + name + " "
		owners, key := ownersOf(name, append(programs, c.Root()))
		lacks := fmt.Sprintf("; `%s` has no --%s: ", c.CommandPath(), name)
		switch {
		case key != "" && c.Flag("set") != nil:
			more += lacks + "use --set " + key + "=VALUE"
		case strings.Contains(message, variable(name)):
			more += lacks + "set " + variable(name)
		case len(owners) > 0 && !slices.ContainsFunc(owners, func(o string) bool { return strings.Contains(message, "`"+o) }):
			more += lacks + "it is a flag of `" + strings.Join(owners, "`, `") + "`"
		}
	}
	return more
}

// ownersOf returns the commands that declare a flag, and the job file's key that it sets.
func ownersOf(name string, commands []*cobra.Command) (owners []string, key string) {
	for _, c := range commands {
		if f := c.LocalFlags().Lookup(name); f != nil && !f.Hidden {
			owners, key = append(owners, c.CommandPath()), cmp.Or(key, keyOf(f))
		}
		below, k := ownersOf(name, c.Commands())
		owners, key = append(owners, below...), cmp.Or(key, k)
	}
	return owners, key
}
