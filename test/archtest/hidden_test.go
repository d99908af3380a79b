package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// hiddenAssignments returns the assignments in front of a condition that tests none of their targets.
func hiddenAssignments(file *ast.File) (found []ast.Stmt) {
	for n := range ast.Preorder(file) {
		s, isIf := n.(*ast.IfStmt)
		if !isIf {
			continue
		}
		var targets []ast.Expr
		switch init := s.Init.(type) {
		case *ast.AssignStmt:
			if init.Tok != token.DEFINE { // a declaration cannot affect what follows the statement
				targets = init.Lhs
			}
		case *ast.IncDecStmt:
			targets = []ast.Expr{init.X}
		}
		if targets != nil && !slices.ContainsFunc(targets, func(target ast.Expr) bool { return mentions(s.Cond, target) }) {
			found = append(found, s.Init)
		}
	}
	return found
}

func mentions(condition, target ast.Expr) bool {
	want := types.ExprString(target)
	for n := range ast.Preorder(condition) {
		if e, is := n.(ast.Expr); is && types.ExprString(e) == want {
			return true
		}
	}
	return false
}

// TestNoHiddenAssignments wants an assignment on its own line, unless the `if` tests it.
func TestNoHiddenAssignments(t *testing.T) {
	eachSource(t, func(files *token.FileSet, file *ast.File) {
		for _, s := range hiddenAssignments(file) {
			t.Errorf("%s: the condition does not test this assignment: give it its own line", files.Position(s.Pos()))
		}
	})
}

// eachSource parses all Go files but the tests.
func eachSource(t *testing.T, see func(*token.FileSet, *ast.File)) {
	files := token.NewFileSet()
	eachSourceIn(t, files, func(file *ast.File) { see(files, file) })
}

// eachSourceIn is eachSource for a caller that keeps the positions.
func eachSourceIn(t *testing.T, files *token.FileSet, see func(*ast.File)) {
	err := filepath.WalkDir(top, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir():
			return skipForeign(top, path, d.Name())
		case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		see(file)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestHiddenAssignmentsAreSeen(t *testing.T) {
	for statement, want := range map[string]int{
		"if a.b = 1; c {}": 1, "if n++; c {}": 1, "if a.b = 1; a.c {}": 1, "if c {} else if n += 2; c {}": 1,
		"if a.b, err = f(); err != nil {}": 0, "if n--; n < 0 {}": 0, "if a := f(); c {}": 0,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", "package p; func f() {"+statement+"}", 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(hiddenAssignments(file)); got != want {
			t.Errorf("%s: %d found, want %d", statement, got, want)
		}
	}
}
