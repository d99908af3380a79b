package archtest

import (
	"go/ast"
	"go/doc"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestListedGoNamesExist checks the tables of docs/reference/go.md. Their headings name the packages.
func TestListedGoNamesExist(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/go.md")
	if err != nil {
		t.Fatal(err)
	}
	var dir string
	var declared map[string]bool
	checked := 0
	for line := range strings.Lines(string(page)) {
		if heading, is := strings.CutPrefix(line, "## `"); is {
			dir = strings.TrimRight(heading, "`\r\n")
			declared = exportedNames(t, dir)
			if dir == "data" { // its types are aliases, whose methods are declared in core
				for name := range exportedNames(t, "internal/data/core") {
					receiver, _, _ := strings.Cut(name, ".")
					declared[name] = declared[receiver]
				}
			}
		} else if strings.HasPrefix(line, "| `") {
			for name := range strings.SplitSeq(strings.Split(line, "|")[1], ",") {
				checked++
				if name = strings.Trim(name, " `"); !declared[name] {
					t.Errorf("docs/reference/go.md lists %s.%s, which does not exist", dir, name)
				}
			}
		}
	}
	if checked < 100 {
		t.Errorf("only %d names were found in the page", checked)
	}
}

// exportedNames returns the names of the package in a folder. Methods have the form Type.Method.
func exportedNames(t *testing.T, dir string) map[string]bool {
	paths, _ := filepath.Glob(filepath.Join("../..", dir, "*.go")) // the pattern is valid
	positions := token.NewFileSet()
	var files []*ast.File
	for _, path := range slices.DeleteFunc(paths, func(path string) bool { return strings.HasSuffix(path, "_test.go") }) {
		file, err := parser.ParseFile(positions, path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	p, err := doc.NewFromFiles(positions, files, dir)
	if err != nil {
		t.Fatal(err)
	}
	names := map[string]bool{}
	values, funcs := slices.Concat(p.Consts, p.Vars), p.Funcs
	for _, typ := range p.Types {
		names[typ.Name] = true
		values, funcs = slices.Concat(values, typ.Consts, typ.Vars), append(funcs, typ.Funcs...)
		for _, method := range typ.Methods {
			names[typ.Name+"."+method.Name] = true
		}
	}
	for _, f := range funcs {
		names[f.Name] = true
	}
	for _, group := range values {
		for _, name := range group.Names {
			names[name] = true
		}
	}
	return names
}
