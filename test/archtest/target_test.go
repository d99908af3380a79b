package archtest

import (
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	kindOfTarget = regexp.MustCompile(`^(target\.(One|Several|Numbers)|(job\.)?Target(Several|Numbers))$`)
	multiLabel   = regexp.MustCompile(`\b(Several|[mM]ultiLabel)\b`)
)

// namesAKind reports whether a node chooses code for each kind of target, compares with one kind, or
// branches on a released multi-label flag. Questions about a kind's features do not count.
func namesAKind(n ast.Node) bool {
	isKind := func(e ast.Expr) bool { return kindOfTarget.MatchString(types.ExprString(e)) }
	isFlag := func(e ast.Expr) bool {
		return multiLabel.MatchString(strings.ReplaceAll(types.ExprString(e), "target.Several", ""))
	}
	switch n := n.(type) {
	case *ast.SelectorExpr:
		return n.Sel.Name == "Choose" && types.ExprString(n.X) == "target"
	case *ast.BinaryExpr:
		return (n.Op == token.EQL || n.Op == token.NEQ) && (isKind(n.X) || isKind(n.Y))
	case *ast.IfStmt:
		return isFlag(n.Cond)
	case *ast.CaseClause:
		return slices.ContainsFunc(n.List, isKind) || slices.ContainsFunc(n.List, isFlag)
	}
	return false
}

func TestFewPlacesNameAKindOfTarget(t *testing.T) {
	const limit = 20
	var places []string
	eachSource(t, func(files *token.FileSet, file *ast.File) {
		for n := range ast.Preorder(file) {
			if file.Name.Name != "target" && namesAKind(n) {
				places = append(places, files.Position(n.Pos()).String())
			}
		}
	})
	t.Log(len(places), "places:\n", strings.Join(places, "\n"))
	if len(places) == 0 || len(places) > limit {
		t.Errorf("want 1 to %d places: ask target.Kind instead of comparing it", limit)
	}
}
