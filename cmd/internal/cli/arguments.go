package cli

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// AJob says how to name a job on the command line; see client.Client's Find.
const AJob = "a job's ID, a prefix of the ID, or the job's name (see `coordinator job list`)"

// One accepts exactly one argument. what describes it.
func One(what string) cobra.PositionalArgs { return Arguments(1, 1, "one, "+what) }

// AtLeast accepts n or more arguments. what describes them.
func AtLeast(n int, what string) cobra.PositionalArgs { return Arguments(n, math.MaxInt, what) }

// Arguments accepts least to most arguments. what describes them.
func Arguments(least, most int, what string) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		if len(args) < least || len(args) > most {
			return fmt.Errorf("%d arguments: want %s", len(args), what)
		}
		return nil
	}
}

// expanded replaces arguments such as images\*.png by the matching files, which Windows'
// shells do not do. Flags and their values stay.
func expanded(root *cobra.Command, args []string) []string {
	c, _, err := root.Find(args)
	if err != nil {
		return args
	}
	var list []string
	value := false // of the flag before
	for _, arg := range args {
		switch {
		case value || strings.HasPrefix(arg, "-"):
			value = !value && takesNext(c, arg)
			list = append(list, arg)
		default:
			list = append(list, matching(arg)...)
		}
	}
	return list
}

// takesNext reports whether the word after a flag is its value.
func takesNext(c *cobra.Command, flag string) bool {
	f := flagOf(c, flag)
	return f != nil && f.NoOptDefVal == ""
}

// flagOf returns the flag of c that a word such as --out or -o names, or nil.
func flagOf(c *cobra.Command, word string) *pflag.Flag {
	if len(word) == 2 && word[1] != '-' {
		return c.Flags().ShorthandLookup(word[1:])
	}
	return c.Flags().Lookup(strings.TrimPrefix(word, "--"))
}

// matching returns the files that match a path with * or ? in its last part, or the path
// itself if there are none. Letter case does not matter.
func matching(pattern string) []string {
	dir, last := filepath.Split(pattern)
	if !strings.ContainsAny(last, "*?") {
		return []string{pattern}
	}
	entries, err := os.ReadDir(cmp.Or(dir, "."))
	if err != nil {
		return []string{pattern} // the command says that there is no such folder
	}
	last = strings.ToLower(strings.ReplaceAll(last, "[", `\[`)) // an ordinary letter in names
	var found []string
	for _, e := range entries {
		if ok, err := path.Match(last, strings.ToLower(e.Name())); ok && err == nil {
			found = append(found, dir+e.Name())
		}
	}
	if len(found) == 0 {
		return []string{pattern}
	}
	return found
}
