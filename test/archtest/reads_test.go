package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// unboundedReads returns the calls that read a whole file or stream into memory, whatever its size.
func unboundedReads(file *ast.File) (found []*ast.CallExpr) {
	calls := func(e ast.Node, names ...string) bool {
		call, isCall := e.(*ast.CallExpr)
		return isCall && slices.Contains(names, types.ExprString(call.Fun))
	}
	for n := range ast.Preorder(file) {
		readsFile := calls(n, "os.ReadFile", "fs.ReadFile", "ioutil.ReadFile")
		readsStream := calls(n, "io.ReadAll", "ioutil.ReadAll") && !calls(n.(*ast.CallExpr).Args[0], "io.LimitReader", "io.NewSectionReader")
		if readsFile || readsStream {
			found = append(found, n.(*ast.CallExpr))
		}
	}
	return found
}

// TestReadsAreBounded wants a limit wherever the product reads a whole file, because a user can name any file.
func TestReadsAreBounded(t *testing.T) {
	exempt := []string{
		"test/", "tools/", "internal/test/", // not part of the product
		"internal/lab/",         // reads only what its own child processes write
		"internal/system/host/", // reads only the kernel's files, and package bounded imports it
	}
	eachSource(t, func(files *token.FileSet, file *ast.File) {
		path, err := filepath.Rel(top, files.Position(file.Pos()).Filename)
		if err != nil {
			t.Fatal(err)
		}
		if slices.ContainsFunc(exempt, func(dir string) bool { return strings.HasPrefix(filepath.ToSlash(path), dir) }) {
			return
		}
		for _, call := range unboundedReads(file) {
			t.Errorf("%s: %s has no limit: use package internal/system/bounded", files.Position(call.Pos()), types.ExprString(call.Fun))
		}
	})
}

func TestUnboundedReadsAreSeen(t *testing.T) {
	for statement, want := range map[string]int{
		"os.ReadFile(p)": 1, "fs.ReadFile(f, p)": 1, "io.ReadAll(r)": 1, "io.ReadAll(bufio.NewReader(r))": 1,
		"io.ReadAll(io.LimitReader(r, 9))": 0, "bounded.ReadFile(p, 9)": 0,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", "package p; func f() {"+statement+"}", 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(unboundedReads(file)); got != want {
			t.Errorf("%s: %d found, want %d", statement, got, want)
		}
	}
}
