package commands

import (
	"cmp"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"convoy/cmd/internal/cli/commands/workercmd"
)

// eachFlag visits the flags that the commands of both programs declare.
func eachFlag(visit func(*cobra.Command, *pflag.Flag)) {
	for _, program := range []*cobra.Command{root(), workercmd.Command()} {
		eachCommand(program, func(c *cobra.Command) { c.LocalFlags().VisitAll(func(f *pflag.Flag) { visit(c, f) }) })
	}
}

// typeOf returns a flag's type in the words of the glossary.
func typeOf(f *pflag.Flag) string {
	switch kind := f.Value.Type(); {
	case kind == "bool":
		return "switch"
	case kind == "n", strings.HasPrefix(kind, "int"), strings.HasPrefix(kind, "uint"):
		return "integer"
	case kind == "x", strings.HasPrefix(kind, "float"):
		return "number"
	case kind == "duration", kind == "size" && f.Name != "resize": // pixels
		return kind
	}
	return "text"
}

func TestFlagsAreInTheGlossary(t *testing.T) {
	const file = "testdata/flags.txt"
	content, err := os.ReadFile(file)
	must(t, err)
	type entry struct{ letter, kind, meaning string }
	glossary, used := map[string]entry{}, map[string]bool{}
	for line := range strings.Lines(string(content)) {
		if words := strings.SplitN(strings.TrimSpace(line), " ", 3); words[0] != "#" {
			name, letter, _ := strings.Cut(words[0], ",")
			if _, twice := glossary[name]; twice || len(words) < 3 {
				t.Fatalf("%s: want one line with name, type and meaning: %s", file, line)
			}
			glossary[name] = entry{letter, words[1], words[2]}
		}
	}
	eachFlag(func(c *cobra.Command, f *pflag.Flag) {
		if f.Hidden {
			return
		}
		name := c.Root().Name() + ":" + f.Name
		if _, own := glossary[name]; !own {
			name = f.Name
		}
		used[name] = true
		switch e, found := glossary[name]; {
		case !found:
			t.Errorf("%s --%s: take the name that %s has for this meaning, or add a line there", c.CommandPath(), f.Name, file)
		case typeOf(f) != e.kind:
			t.Errorf("%s --%s is a %s, but that name is a %s: %s", c.CommandPath(), f.Name, typeOf(f), e.kind, e.meaning)
		case cmp.Or(f.Shorthand, e.letter) != e.letter, e.letter != "" && c.LocalFlags().ShorthandLookup(e.letter) == nil:
			t.Errorf("%s --%s has the letter %q, want %q", c.CommandPath(), f.Name, f.Shorthand, e.letter)
		}
	})
	for name := range glossary {
		if !used[name] {
			t.Errorf("%s: no command has --%s", file, name)
		}
	}
}
