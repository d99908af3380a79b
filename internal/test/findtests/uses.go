package main

import (
	"go/ast"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// uses has the names that each function, method and variable of a package mentions. A selector
// counts as "skip.Long" and as "skip.".
type uses map[string][]string

// These count as names too. None of them is an identifier.
const (
	dataVariable = `_DIR"`           // a variable with real data, such as "MNIST_DIR"
	goroutine    = "go"              // a go statement, or the method Go of a group
	taggedLong   = "//go:build long" // the declaration's file needs one of longTags
)

var testName = regexp.MustCompile(`^(Test|Fuzz|Example)`)

// add records a file's declarations. Each of them also gets the marks.
func (u uses) add(file *ast.File, marks ...string) {
	ast.Inspect(file, func(node ast.Node) bool {
		var names []*ast.Ident
		switch d := node.(type) {
		case *ast.FuncDecl:
			names = []*ast.Ident{d.Name}
		case *ast.ValueSpec:
			names = d.Names
		}
		for _, name := range names {
			if name.Name != "_" {
				u[name.Name] = slices.Concat(u[name.Name], mentioned(node), marks)
			}
		}
		return names == nil
	})
}

func mentioned(declaration ast.Node) (names []string) {
	for node := range ast.Preorder(declaration) {
		switch n := node.(type) {
		case *ast.Ident:
			names = append(names, n.Name)
		case *ast.GoStmt:
			names = append(names, goroutine)
		case *ast.BasicLit:
			if strings.HasSuffix(n.Value, dataVariable) {
				names = append(names, dataVariable)
			}
		case *ast.SelectorExpr:
			if n.Sel.Name == "Go" {
				names = append(names, goroutine)
			}
			if x, ok := n.X.(*ast.Ident); ok {
				names = append(names, x.Name+".", x.Name+"."+n.Sel.Name)
			}
		}
	}
	return names
}

// mention reports whether any declaration has the name.
func (u uses) mention(name string) bool {
	for _, names := range u {
		if slices.Contains(names, name) {
			return true
		}
	}
	return false
}

// all returns the tests in alphabetical order.
func (u uses) all() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(u)), func(name string) bool { return name == "TestMain" || !testName.MatchString(name) })
}

// naming returns the tests that have one of the targets in their own body.
func (u uses) naming(targets ...string) []string {
	return u.where(func(name string) bool {
		return slices.ContainsFunc(u[name], func(used string) bool { return slices.Contains(targets, used) })
	})
}

// reaching returns the tests that reach one of the targets, also through helpers.
func (u uses) reaching(targets ...string) []string {
	return u.where(func(name string) bool { return u.reaches(name, targets, map[string]bool{}) })
}

// where returns the tests that match. If the package's set-up matches, that is all of them.
func (u uses) where(matches func(name string) bool) []string {
	if matches("TestMain") || matches("init") {
		return u.all()
	}
	return slices.DeleteFunc(u.all(), func(test string) bool { return !matches(test) })
}

func (u uses) reaches(name string, targets []string, seen map[string]bool) bool {
	if seen[name] {
		return false
	}
	seen[name] = true
	return slices.Contains(targets, name) || slices.ContainsFunc(u[name], func(next string) bool { return u.reaches(next, targets, seen) })
}
