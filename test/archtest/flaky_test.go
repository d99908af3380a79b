package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// flakyCalls are the functions that make a test's result depend on chance, by import path and name.
var flakyCalls = []struct {
	function *regexp.Regexp
	remedy   string
}{
	{regexp.MustCompile(`^(pgregory\.net/rapid\.(Make)?Check|testing/quick\.Check(Equal)?)$`), "use property.Check, which has a fixed seed"},
	{regexp.MustCompile(`^math/rand(/v2)?\.(N$|Int|Uint|Float|Exp|Norm|Perm|Read|Shuffle)`), "use rand.New with a fixed seed"},
	{regexp.MustCompile(`^(runtime\.ReadMemStats|testing\.AllocsPerRun)$`), "count the cause, such as bytes read, or use package allocs"},
	{regexp.MustCompile(`^time\.Since$`), "wait for an event, or use the clock of testing/synctest"},
}

// safeCalls says why a file may call one of flakyCalls.
var safeCalls = map[string]string{
	"internal/lab/local/hosts_delay_linux_test.go time.Since": "a lower bound, which load cannot break",
	"internal/lab/local/slow_link_test.go time.Since":         "only logged",
	"test/gpu/profile_test.go time.Since":                     "part of a benchmark",
	"test/stories/cleanup_history_linux_test.go time.Since":   "part of a benchmark",
	"test/stories/faults_hostile_test.go time.Since":          "only logged",
	"test/stories/members_linear_test.go time.Since":          "orders the calls of a history",
	"test/stories/members_lost_test.go time.Since":            "the minimum time for which a condition must hold",
	"models/step_test.go runtime.ReadMemStats":                "measures the live heap after a collection",
}

// TestNoFlakyCalls keeps random seeds, wall time and process-wide counters out of tests.
func TestNoFlakyCalls(t *testing.T) {
	root, used := os.DirFS(top), map[string]bool{}
	err := fs.WalkDir(root, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && name != "." && strings.HasPrefix(d.Name(), "."):
			return fs.SkipDir
		case !strings.HasSuffix(name, "_test.go") || strings.HasSuffix(name, "_bench_test.go"):
			return nil
		}
		src, err := fs.ReadFile(root, name)
		if err != nil {
			return err
		}
		for function, remedy := range flakyCallsIn(t, name, string(src)) {
			key := name + " " + function
			used[key] = true
			if safeCalls[key] == "" {
				t.Errorf("%s calls %s: %s", name, function, remedy)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for key := range safeCalls {
		if !used[key] {
			t.Errorf("the exemption %q is unused: remove it", key)
		}
	}
}

// flakyCallsIn returns the remedy for each of flakyCalls that a file uses outside of benchmarks.
// It assumes that a file which imports testing/synctest measures time on the fake clock.
func flakyCallsIn(t *testing.T, name, src string) map[string]string {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), name, src, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	imports, found := map[string]string{}, map[string]string{}
	for _, spec := range file.Imports {
		imported := strings.Trim(spec.Path.Value, `"`)
		local := path.Base(strings.TrimSuffix(imported, "/v2"))
		if spec.Name != nil {
			local = spec.Name.Name
		}
		imports[local] = imported
	}
	file.Decls = slices.DeleteFunc(file.Decls, func(d ast.Decl) bool {
		f, ok := d.(*ast.FuncDecl)
		return ok && strings.HasPrefix(f.Name.Name, "Benchmark")
	})
	for node := range ast.Preorder(file) {
		selector, ok := node.(*ast.SelectorExpr)
		if !ok {
			continue
		}
		pkg, ok := selector.X.(*ast.Ident)
		if !ok {
			continue
		}
		function := imports[pkg.Name] + "." + selector.Sel.Name
		for _, call := range flakyCalls {
			if call.function.MatchString(function) {
				found[function] = call.remedy
			}
		}
	}
	if imports["synctest"] != "" {
		delete(found, "time.Since")
	}
	return found
}

func TestFlakyCallsAreSeen(t *testing.T) {
	for src, want := range map[string]int{
		`import "pgregory.net/rapid"; func f() { rapid.Check(t, g) }`:      1,
		`import "testing/quick"; var x = quick.Check(f, nil)`:              1,
		`import "math/rand/v2"; var x = rand.N(3) + rand.IntN(3)`:          2,
		`import r "math/rand"; var x = r.Perm(3)`:                          1,
		`import "math/rand/v2"; var x = rand.New(rand.NewPCG(1, 2)).Int()`: 0,
		`import "runtime"; func f() { runtime.ReadMemStats(&m) }`:          1,
		`import "time"; func TestF() { time.Since(x) }`:                    1,
		`import "time"; func BenchmarkF() { time.Since(x) }`:               0,
		`import ("testing/synctest"; "time"); var x = time.Since(y)`:       0,
	} {
		if got := flakyCallsIn(t, "p_test.go", "package p; "+src); len(got) != want {
			t.Errorf("%s: found %v, want %d", src, got, want)
		}
	}
}
