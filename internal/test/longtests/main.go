// Longtests finds the tests for `make test-long`: those that do more with TEST_LONG, TEST_HUB or
// real data than in a plain `go test ./...`. Without arguments it prints their packages. As the
// -exec of `go test` it runs them, and so repeats no quick test that has the name of a long one.
//
// It follows names, not types, from each test through the test files of its package. So it may
// select too many tests, but never too few.
package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"log"
	"maps"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
)

// dataVariable is how the name of a variable with real data ends, such as "MNIST_DIR".
const dataVariable = `_DIR"`

// switches are the ways in which a test learns that it may do more.
var switches = []string{"skip.Full", "skip.Long", "skip.Case", "skip.Offline", "golden.Dir", "golden.Each", dataVariable}

var testName = regexp.MustCompile(`^(Test|Fuzz|Example)`)

func main() {
	long, err := longTests(os.DirFS("."))
	if err != nil {
		log.Fatal(err)
	}
	if len(os.Args) == 1 {
		for _, dir := range slices.Sorted(maps.Keys(long)) {
			fmt.Println("./" + dir)
		}
		return
	}
	// `go test` starts this in the package's folder. A -run of its own comes later, and so wins.
	selection := "-test.run=^(" + strings.Join(long["."], "|") + ")$"
	tests := exec.Command(os.Args[1], append([]string{selection}, os.Args[2:]...)...)
	tests.Stdout, tests.Stderr = os.Stdout, os.Stderr
	if err := tests.Run(); err != nil {
		log.Fatal(err)
	}
}

// longTests returns the names of the long tests in each folder that has some.
func longTests(module fs.FS) (map[string][]string, error) {
	packages, err := read(module)
	long := map[string][]string{}
	for dir, names := range packages {
		if tests := names.longTests(); len(tests) > 0 {
			long[dir] = slices.Sorted(slices.Values(tests))
		}
	}
	return long, err
}

// read parses the test files of a module, by folder.
func read(module fs.FS) (map[string]uses, error) {
	packages := map[string]uses{}
	return packages, fs.WalkDir(module, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if _, err := fs.Stat(module, name+"/go.mod"); name != "." && err == nil {
			return fs.SkipDir
		}
		if entry.IsDir() || !strings.HasSuffix(name, ".go") {
			return nil
		}
		source, err := fs.ReadFile(module, name)
		if err != nil {
			return err
		}
		if !strings.HasSuffix(name, "_test.go") {
			return hidesNoSwitch(name, string(source))
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		dir := path.Dir(name)
		if packages[dir] == nil {
			packages[dir] = uses{}
		}
		packages[dir].add(file)
		return nil
	})
}

// hidesNoSwitch rejects a switch outside of test files, where its tests would not be found.
func hidesNoSwitch(name, source string) error {
	for _, s := range switches {
		if strings.Contains(source, s+"(") {
			return fmt.Errorf("%s calls %s: move the call into a test file", name, s)
		}
	}
	return nil
}

// uses has the names that each function, method and variable of a package mentions.
type uses map[string][]string

func (u uses) add(file *ast.File) {
	ast.Inspect(file, func(node ast.Node) bool {
		var names []*ast.Ident
		switch d := node.(type) {
		case *ast.FuncDecl:
			names = []*ast.Ident{d.Name}
		case *ast.ValueSpec:
			names = d.Names
		}
		for _, name := range names {
			u[name.Name] = append(u[name.Name], mentioned(node)...)
		}
		return names == nil
	})
}

func mentioned(declaration ast.Node) (names []string) {
	for node := range ast.Preorder(declaration) {
		switch n := node.(type) {
		case *ast.Ident:
			names = append(names, n.Name)
		case *ast.BasicLit:
			if strings.HasSuffix(n.Value, dataVariable) {
				names = append(names, dataVariable)
			}
		case *ast.SelectorExpr:
			if x, ok := n.X.(*ast.Ident); ok {
				names = append(names, x.Name+"."+n.Sel.Name)
			}
		}
	}
	return names
}

// longTests returns the tests that reach a switch. If the package's set-up does, that is all of them.
func (u uses) longTests() (tests []string) {
	all := u.switched("TestMain", map[string]bool{}) || u.switched("init", map[string]bool{})
	for name := range u {
		if name != "TestMain" && testName.MatchString(name) && (all || u.switched(name, map[string]bool{})) {
			tests = append(tests, name)
		}
	}
	return tests
}

func (u uses) switched(name string, seen map[string]bool) bool {
	if seen[name] {
		return false
	}
	seen[name] = true
	return slices.Contains(switches, name) || slices.ContainsFunc(u[name], func(next string) bool { return u.switched(next, seen) })
}
