package archtest

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// cosmetic are the folders that may use inexact functions and fused arithmetic, each with the
// reason why that changes neither a model nor a score. All other packages are checked.
var cosmetic = map[string]string{
	"test/bench":               "measures speed and rounding errors",
	"internal/data/glyphgen":   "draws the glyphs, which are committed",
	"internal/formats/picture": "draws charts",
	"internal/evaluate/advice": "only writes hints",
	"internal/lab":             "measures and estimates times, and chooses faults at random",
	"internal/system/host":     "reads and writes sizes of memory",
	"internal/system/ports":    "chooses ports at random",
	"test":                     "is not part of the programs",
	"internal/test":            "is not part of the programs",
}

// exempt reports whether a package is in a cosmetic folder.
func exempt(pkg string) bool {
	for folder := range cosmetic {
		if strings.HasPrefix(pkg+"/", folder+"/") {
			return true
		}
	}
	return false
}

func TestExemptFoldersExist(t *testing.T) {
	for folder := range cosmetic {
		if _, err := os.Stat(filepath.Join("../..", folder)); err != nil {
			t.Errorf("%v: remove its exemption", err)
		}
	}
}

// inexact are the functions of math whose bits differ between machines, or may
// from one release of Go to the next; math.FMA is exact and a hundred times
// slower where the machine has none.
var inexact = func() map[string]bool {
	names := `Acos Acosh Asin Asinh Atan Atan2 Atanh Cbrt Cos Cosh Erf Erfc Erfcinv Erfinv Exp Exp2 Expm1 FMA
		Gamma Hypot J0 J1 Jn Lgamma Log Log10 Log1p Log2 Pow Pow10 Sin Sincos Sinh Tan Tanh Y0 Y1 Yn`
	set := map[string]bool{}
	for _, n := range strings.Fields(names) {
		set[n] = true
	}
	return set
}()

// TestNoInexactMath keeps the promise that a model's bits are the same on every
// machine: elementary functions come from convoy/internal/numeric/fmath.
func TestNoInexactMath(t *testing.T) {
	files := 0
	err := filepath.WalkDir("../..", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && exempt(strings.TrimPrefix(filepath.ToSlash(path), "../../")) {
			return fs.SkipDir
		}
		if d.IsDir() {
			return skipForeign("../..", path, d.Name())
		}
		if !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return nil
		}
		files++
		src, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		for _, complaint := range inexactMath(t, path, src) {
			t.Errorf("%s", complaint)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if files < 20 {
		t.Errorf("only %d files were looked at: is this still two folders below the module's root?", files)
	}
}

// inexactMath lists the uses of inexact functions and of packages full of them.
func inexactMath(t *testing.T, path string, src []byte) (complaints []string) {
	t.Helper()
	set := token.NewFileSet()
	file, err := parser.ParseFile(set, path, src, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	name := "" // what the file calls math
	for _, i := range file.Imports {
		switch i.Path.Value {
		case `"math/rand"`, `"math/rand/v2"`, `"math/cmplx"`:
			complaints = append(complaints, set.Position(i.Pos()).String()+": "+i.Path.Value+" must not decide about a model: use convoy/internal/numeric/rng or convoy/internal/numeric/fmath")
		case `"math"`:
			name = "math"
			if i.Name != nil {
				name = i.Name.Name
			}
			if name == "." {
				complaints = append(complaints, set.Position(i.Pos()).String()+": import math under its name")
			}
		}
	}
	ast.Inspect(file, func(n ast.Node) bool {
		if s, ok := n.(*ast.SelectorExpr); ok {
			if x, ok := s.X.(*ast.Ident); ok && name != "" && x.Name == name && inexact[s.Sel.Name] {
				complaints = append(complaints, set.Position(s.Pos()).String()+": math."+s.Sel.Name+" differs between machines: use convoy/internal/numeric/fmath")
			}
		}
		return true
	})
	return complaints
}

func TestInexactMathIsSeen(t *testing.T) {
	for src, want := range map[string]int{
		"package p\nimport \"math\"\nvar x = math.Exp(1) + math.Sqrt(2) + math.Log2E":   1,
		"package p\nimport m \"math\"\nvar x = m.Pow\nvar y = m.FMA(1, 2, 3)":           2,
		"package p\nimport . \"math\"\nvar x = Abs(1)":                                  1,
		"package p\nimport \"math/rand/v2\"\nvar x = rand.Int()":                        1,
		"package p\nimport math \"convoy/internal/numeric/fmath\"\nvar x = math.Exp(1)": 0,
	} {
		if got := inexactMath(t, "p.go", []byte(src)); len(got) != want {
			t.Errorf("%q: %d complaints, want %d: %v", src, len(got), want, got)
		}
	}
}

// TestNothingIsFused looks for fused instructions in the code for arm64, where Go fuses a product
// into a sum unless the source rounds it. It reads the archives in the build cache, so it
// shares the compiled packages with `make arm64`.
func TestNothingIsFused(t *testing.T) {
	if os.Getenv("TEST_FUSED") == "" {
		t.Skip("`make fused` runs it: it compiles the packages for arm64")
	}
	const sample = "test/archtest/testdata/fused"
	nm := strings.TrimSpace(output(t, exec.Command("go", "tool", "-n", "nm")))
	list := exec.Command("go", "list", "-export", "-f", "{{if .GoFiles}}{{.ImportPath}} {{.Export}}{{end}}", "./"+sample)
	list.Args = append(list.Args, exactPackages(t)...)
	list.Dir = "../.."
	list.Env = append(os.Environ(), "GOOS=linux", "GOARCH=arm64", "CGO_ENABLED=0")
	found := map[string][]string{}
	for line := range strings.Lines(output(t, list)) {
		pkg, archive, _ := strings.Cut(strings.TrimPrefix(strings.TrimSpace(line), "convoy/"), " ")
		found[pkg] = fusedFunctions(t, nm, archive)
	}
	if want := []string{"convoy/" + sample + ".Difference", "convoy/" + sample + ".Sum"}; !slices.Equal(found[sample], want) {
		t.Fatalf("the fused functions of the sample are %v, want %v: has Go's object format changed?", found[sample], want)
	}
	delete(found, sample)
	for _, pkg := range slices.Sorted(maps.Keys(found)) {
		for _, function := range found[pkg] {
			t.Errorf("%s is fused on arm64: write float32(a*b) + c or float64(a*b) + c. This shows the lines:\n"+
				"GOARCH=arm64 go build -gcflags=-S ./%s 2>&1 | grep -E 'FN?M(ADD|SUB)'", function, pkg)
		}
	}
}

// largeLibrary matches the libraries that take longest to compile.
var largeLibrary = regexp.MustCompile(`nats-io/nats-server|aws/aws-sdk|parquet-go/|xuri/excelize|gorgonia\.org/`)

// exactPackages returns the packages that are not exempt. Those that need a large library are left
// to `make arm64-all`.
func exactPackages(t *testing.T) (packages []string) {
	list := exec.Command("go", "list", "-f", "{{.ImportPath}} {{.Deps}}", "./...")
	list.Dir = "../.."
	for line := range strings.Lines(output(t, list)) {
		pkg, deps, _ := strings.Cut(line, " ")
		affordable := os.Getenv("TEST_LARGE") != "" || !largeLibrary.MatchString(deps)
		if affordable && !exempt(strings.TrimPrefix(pkg, "convoy/")) {
			packages = append(packages, pkg)
		}
	}
	for _, needed := range []string{"kernels", "nn", "optim", "models", "internal/data/core", "internal/cluster/compute", "infer"} {
		if !slices.Contains(packages, "convoy/"+needed) {
			t.Errorf("%s imports a large library, so CI would not check its arithmetic", needed)
		}
	}
	return packages
}

// fusedFunctions returns the Go functions of an arm64 archive that have FMADD, FMSUB, FNMADD or
// FNMSUB. Only these instructions have the top byte 0x1f. `go tool objdump` is too slow for this.
func fusedFunctions(t *testing.T, nm, archive string) (functions []string) {
	object, err := os.ReadFile(archive)
	if err != nil {
		t.Fatal(err)
	}
	start := bytes.Index(object, []byte("\x00go120ld")) // nm's addresses count from here
	if start < 0 {
		t.Fatalf("%s has no object file: has Go's object format changed?", archive)
	}
	for line := range strings.Lines(output(t, exec.Command(nm, "-size", archive))) {
		f := strings.Fields(strings.TrimPrefix(line, archive+"(_go_.o):")) // address, size, type, name
		if len(f) < 4 || !strings.EqualFold(f[2], "T") {
			continue
		}
		var address, size int
		if _, err := fmt.Sscanf(f[0]+" "+f[1], "%x %d", &address, &size); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		for instruction := range slices.Chunk(object[start+address:][:size], 4) {
			if instruction[3] == 0x1f {
				functions = append(functions, strings.Join(f[3:], " "))
				break
			}
		}
	}
	return functions
}

func output(t *testing.T, c *exec.Cmd) string {
	t.Helper()
	var stderr strings.Builder
	c.Stderr = &stderr
	out, err := c.Output()
	if err != nil {
		t.Fatalf("%v: %v: %s", c, err, &stderr)
	}
	return string(out)
}
