package cli

import (
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"convoy/internal/system/failure"
)

// variable returns the environment variable that sets a flag: CONVOY_RAFT_LISTEN for --raft-listen.
func variable(flag string) string {
	return "CONVOY_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// FromEnvironment sets flags that are not on the command line from their environment
// variables. It ignores empty variables. With names, it sets only those flags.
func FromEnvironment(flags *pflag.FlagSet, names ...string) (err error) {
	flags.VisitAll(func(f *pflag.Flag) {
		wanted := len(names) == 0 || slices.Contains(names, f.Name)
		if wanted && !f.Changed && f.Name != "help" && err == nil {
			err = setFromVariable(flags, f.Name)
		}
	})
	return err
}

// formerNames has the former name of each renamed flag. A server that ignored the variable of such a
// name would start with another setting than its operator's, such as an empty store.
var formerNames = map[string]string{"store": "data"}

func setFromVariable(flags *pflag.FlagSet, name string) error {
	text := os.Getenv(variable(name))
	if former, renamed := formerNames[name]; renamed {
		if old := os.Getenv(variable(former)); old != "" && old != text {
			return failure.Usagef("%s is set, but this release does not read it: rename it to %s", variable(former), variable(name))
		}
	}
	if text == "" {
		return nil
	}
	if err := flags.Set(name, text); err != nil {
		return failure.Usagef("%s: %w", variable(name), err)
	}
	return nil
}
