package commands

import (
	"cmp"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"convoy/cmd/internal/cli/commands/workercmd"
	"convoy/internal/test/skip"
)

// What the source does not spell out becomes one of these.
const (
	someWord  = "SOMETHING"
	someWords = "…"
)

var (
	inBackquotes = regexp.MustCompile("`[^`]*`")
	bareFlag     = regexp.MustCompile(`(?:^|[ (])--([a-z][a-z0-9-]*[a-z0-9])`)
	shellWord    = regexp.MustCompile(`(?:"[^"]*"|'[^']*'|\S)+`)
	placeholder  = regexp.MustCompile(`[A-Z]`)
	formatVerb   = regexp.MustCompile(`%[-+#.\d]*(\[\d\])?[a-z]`)
	exampleLine  = regexp.MustCompile(`(?m)^ +(?:sudo |srun )?((?:coordinator|worker) \S+(?: \S+)*)(?:  +#.*)?$`)
)

// visibleFlags has the names of the flags in the help of both programs.
var visibleFlags = sync.OnceValue(func() map[string]bool {
	names := map[string]bool{"help": true}
	eachFlag(func(_ *cobra.Command, f *pflag.Flag) { names[f.Name] = names[f.Name] || !f.Hidden })
	return names
})

// advisedCommand returns the command that a line names, nil if the line is something else. It
// also returns an error if the line would be refused. A name alone, or with one flag without
// its value, only refers to the command. "coordinator" may be left out.
func advisedCommand(line string) (*cobra.Command, error) {
	words := shellWord.FindAllString(line, -1)
	if end := slices.IndexFunc(words, func(w string) bool { return w == "|" || w == ">" || w == "&" || w == "#" }); end >= 0 {
		words = words[:end]
	}
	if len(words) == 0 {
		return nil, nil
	}
	program := root()
	switch {
	case words[0] == "worker":
		program, words = workercmd.Command(), words[1:]
	case words[0] == "coordinator":
		words = words[1:]
	case !slices.ContainsFunc(program.Commands(), func(c *cobra.Command) bool { return c.Name() == words[0] }):
		return nil, nil
	}
	if len(words) > 0 && words[0] == "help" { // its arguments must name a command or a topic
		words = words[1:]
	}
	c, rest, _ := program.Find(words) // ValidateArgs reports an unknown command
	c.InitDefaultHelpFlag()
	c.LocalFlags() // merges the inherited flags
	if name, isFlag := strings.CutPrefix(strings.Join(rest, " "), "--"); len(rest) == 0 || isFlag && c.Flag(name) != nil && !c.Flag(name).Hidden {
		return c, nil
	}
	err := c.Flags().ParseAll(rest, func(f *pflag.Flag, value string) error {
		if f.Hidden {
			return fmt.Errorf("--%s is hidden", f.Name)
		} else if placeholder.MatchString(value) && f.Value.Type() != "size" || value == someWords {
			return nil
		}
		return c.Flags().Set(f.Name, strings.Trim(value, `"'`))
	})
	args := c.Flags().Args()
	if err != nil || slices.Contains(args, someWords) || c.HasSubCommands() && len(args) > 0 && args[0] == someWord {
		return c, err
	}
	return c, c.ValidateArgs(args)
}

// wrongAdvice returns an error for each command and flag in a text that does not exist. If the
// text is a message of a command, its flags must be the command's own, or the text must name a
// command that has them.
func wrongAdvice(text string, of *cobra.Command, typed []string) (err error) {
	named := []*cobra.Command{of}
	lines := inBackquotes.FindAllString(text, -1)
	for _, example := range exampleLine.FindAllStringSubmatch(regexp.MustCompile(`\\\n *`).ReplaceAllString(text, ""), -1) {
		lines = append(lines, example[1])
	}
	for _, line := range lines {
		c, wrong := advisedCommand(strings.Trim(line, "`"))
		if named = append(named, c); wrong != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", line, wrong))
		}
	}
	for _, match := range bareFlag.FindAllStringSubmatch(inBackquotes.ReplaceAllString(text, ""), -1) {
		name := match[1]
		switch {
		case slices.ContainsFunc(typed, func(arg string) bool { return strings.Contains(arg, name) }):
		case !visibleFlags()[name]:
			err = errors.Join(err, fmt.Errorf("no command has --%s", name))
		case of == nil, name == "help", strings.Contains(text, " has no --"+name+": use --set "), strings.Contains(text, " has no --"+name+": set CONVOY_"):
		case !slices.ContainsFunc(named, func(c *cobra.Command) bool { return c != nil && c.Flag(name) != nil }):
			err = errors.Join(err, fmt.Errorf("%s has no --%s", of.CommandPath(), name))
		}
	}
	return err
}

// wrongAdviceOf checks what a failed command has printed. The tour and the scripts call it.
func wrongAdviceOf(args []string, stderr string) error {
	_, message, _ := strings.Cut(stderr, "coordinator: ")
	if !strings.Contains(message, "`") && !strings.Contains(message, "--") {
		return nil
	}
	c, _, _ := root().Find(args)
	message, _, _ = strings.Cut(message, "\n{") // the same as JSON
	return wrongAdvice(strings.Join(strings.Fields(message), " "), c, args)
}

// textOf returns the text of a string expression, "" for another expression.
func textOf(n ast.Node) string {
	switch n := n.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(n.Value); err == nil && n.Kind == token.STRING {
			return text
		}
	case *ast.Ident:
		if n.Name == "flag" { // not one of the command's arguments
			return someWords
		}
	case *ast.BinaryExpr:
		if x, y := textOf(n.X), textOf(n.Y); n.Op == token.ADD && x+y != "" {
			return cmp.Or(x, someWord) + cmp.Or(y, someWord)
		}
	case *ast.CallExpr:
		words, quotes := map[string][]string{"&{platform Coordinator}": {"coordinator"}, "&{platform Command}": nil}[fmt.Sprint(n.Fun)]
		for _, arg := range n.Args {
			words = append(words, cmp.Or(textOf(arg), someWord))
		}
		if quotes && n.Ellipsis.IsValid() {
			words[len(words)-1] = someWords
		}
		if quotes {
			return strings.Join(words, " ")
		}
	}
	return ""
}

// textsIn returns the strings of a Go file. It joins concatenations and fills in formats.
func textsIn(t *testing.T, path string) (texts []string) {
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
	must(t, err)
	if file.Name.Name == "main" || file.Name.Name == "benchmarks" { // developers' programs have their own flags
		return nil
	}
	following := map[ast.Node][]ast.Expr{} // the arguments after a format
	ast.Inspect(file, func(n ast.Node) bool {
		text := textOf(n)
		if call, isCall := n.(*ast.CallExpr); isCall && text != "" {
			text = "`" + text + " " + someWords + "`" // the message may add arguments
		} else if isCall {
			for i, arg := range call.Args {
				following[arg] = call.Args[i+1:]
			}
		}
		args := following[n]
		filled := formatVerb.ReplaceAllStringFunc(text, func(verb string) (word string) {
			if len(args) > 0 && !strings.Contains(verb, "[") {
				word, args = textOf(args[0]), args[1:]
			}
			return cmp.Or(word, someWord)
		})
		if strings.Contains(filled, " ") {
			texts = append(texts, filled)
		}
		return text == ""
	})
	return texts
}

// TestAdviceExists checks all commands and flags in the product's messages, help and page.
func TestAdviceExists(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	const module = "../../../.."
	checked := 0
	must(t, filepath.WalkDir(module, func(path string, d fs.DirEntry, err error) error {
		var texts []string
		switch name := filepath.ToSlash(strings.TrimPrefix(path, filepath.FromSlash(module+"/"))); {
		case err != nil:
			return err
		case d.IsDir() && path != module && (d.Name()[0] == '.' || d.Name() == "testdata" || name == "tools" || name == "test" || name == "internal/test"):
			return fs.SkipDir
		case strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go") && !strings.HasSuffix(name, ".pb.go"):
			texts = textsIn(t, path)
		case strings.HasSuffix(name, ".html") && strings.HasPrefix(name, "cmd/internal/"):
			page, err := os.ReadFile(path)
			must(t, err)
			code := strings.NewReplacer("<code>", "`", "</code>", "`").Replace(string(page))
			texts = []string{regexp.MustCompile(`{{.*?}}`).ReplaceAllString(code, someWord)}
		}
		for _, text := range texts {
			if strings.Contains(text, "`") || strings.Contains(text, "--") || strings.Contains(text, " coordinator ") {
				checked++
				if err := wrongAdvice(text, nil, nil); err != nil {
					t.Errorf("%s: %v", path, err)
				}
			}
		}
		return nil
	}))
	if checked < 200 {
		t.Errorf("only %d texts were found", checked)
	}
}

func TestWrongAdviceIsFound(t *testing.T) {
	for text, want := range map[string]string{
		"see `coordinator job lst`":                        "unknown command",
		"run `job status a b`":                             "2 arguments",
		"run `coordinator train --epoch 3`":                "unknown flag",
		"run `coordinator serve --data d`":                 "unknown flag",
		"run `cluster retention --max-age 30`":             "with its unit",
		"Examples:\n  coordinator keys add \\\n  keys ada": "2 arguments",
		"start `worker --out x`":                           "unknown flag",
		"give --nothing":                                   "no command has",
		"give --resize":                                    "version has no --resize",
	} {
		if err := wrongAdviceOf([]string{"version"}, "coordinator: "+text); !strings.Contains(fmt.Sprint(err, wrongAdvice(text, nil, nil)), want) {
			t.Errorf("%q: %v, want %s", text, err, want)
		}
	}
}
