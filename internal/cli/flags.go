package cli

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"convoy/internal/text/suggest"
	"convoy/job"
)

// keyAnnotation is the annotation with the job file's key that a flag sets.
const keyAnnotation = "convoy_key"

// SetsKey records that a flag sets a key of the job file. If a user types another program's
// name for the key, the error then suggests the flag.
func SetsKey(f *pflag.Flag, key string) {
	f.Annotations = map[string][]string{keyAnnotation: {key}}
}

func keyOf(f *pflag.Flag) string { return strings.Join(f.Annotations[keyAnnotation], "") }

// joined replaces "--flag true" by "--flag=true" for flags that need no value, because pflag
// would read the next word as an argument.
func joined(root *cobra.Command, args []string) []string {
	c, _, err := root.Find(args)
	if err != nil {
		return args
	}
	var list []string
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
		if len(name) > 1 && len(name) < len(a) && name[0] != '-' && c.Flags().Lookup(name) != nil {
			return fmt.Errorf("%s has one dash: type --%s", a, a[1:])
		}
	}
	if invalid := (*pflag.InvalidValueError)(nil); errors.As(err, &invalid) && invalid.GetFlag().Name == "output" && c.Flag("out") != nil {
		return fmt.Errorf("%w, or name a path with --out", err)
	}
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) {
		return err
	}
	name := cmp.Or(unknown.GetSpecifiedShortnames(), unknown.GetSpecifiedName())
	if near := nearFlag(c, name); near != "" {
		return fmt.Errorf("%w, did you mean --%s?", err, near)
	}
	if remedy := job.Absent(name); remedy != "" && c.Flags().Lookup("set") != nil {
		return fmt.Errorf("%w: %s", err, remedy)
	}
	return err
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
	switch {
	case slices.Contains(names, plain):
		return plain
	case byKey != "":
		return byKey
	case slices.Contains(names, key): // as workers is
		return key
	case key != "" && job.Absent(name) == "" && slices.Contains(names, "set"):
		return "set " + key + "=VALUE"
	case plain == "force" && slices.Contains(names, "overwrite"):
		return "overwrite"
	case slices.Contains(names, "out") && slices.Contains([]string{"output-dir", "out-dir", "save-dir", "logdir", "log-dir", "default-root-dir"}, plain):
		return "out"
	}
	return suggest.Closest(plain, names)
}
