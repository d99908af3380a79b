package cli

import (
	"os"
	"os/user"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"convoy/internal/system/failure"
)

// aliasAnnotation is the annotation with the flag that an alias sets.
const aliasAnnotation = "convoy_alias"

// Alias keeps a released spelling of a flag working, and out of the help.
func Alias(flags *pflag.FlagSet, released, name string) {
	f := flags.Lookup(name)
	flags.AddFlag(&pflag.Flag{
		Name: released, Hidden: true, NoOptDefVal: f.NoOptDefVal, Annotations: map[string][]string{aliasAnnotation: {name}},
		Value: value{f.Value.Type(), f.Value.String, func(s string) error {
			f.Changed = true
			return f.Value.Set(s)
		}},
	})
}

// variable returns the environment variable that sets a flag: CONVOY_RAFT_LISTEN for --raft-listen.
func variable(flag string) string {
	return "CONVOY_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// FromEnvironment sets flags that are not on the command line from their environment
// variables. It ignores empty variables. The variable of an alias wins, so that an operator's
// setting still overrides the one in an upgraded systemd unit.
// With names, it sets only those flags.
func FromEnvironment(flags *pflag.FlagSet, names ...string) (err error) {
	for _, aliases := range []bool{true, false} {
		flags.VisitAll(func(f *pflag.Flag) {
			if len(names) > 0 && !slices.Contains(names, f.Name) {
				return
			}
			text, target, given := os.Getenv(variable(f.Name)), f.Annotations[aliasAnnotation], f.Changed
			if target != nil {
				given = flags.Changed(target[0])
			}
			if text == "" || given || aliases != (target != nil) || f.Name == "help" || err != nil {
				return
			}
			if e := flags.Set(f.Name, text); e != nil {
				err = failure.Usagef("%s: %w", variable(f.Name), e)
			}
		})
	}
	return err
}

// UserName is the owner of the jobs that this process submits.
func UserName() string {
	if name := os.Getenv("CONVOY_USER"); name != "" {
		return name
	}
	if u, err := user.Current(); err == nil {
		return u.Username
	}
	return ""
}
