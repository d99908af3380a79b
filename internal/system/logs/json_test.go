package logs

import (
	"go/ast"
	"go/token"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

func TestReleasedFieldsKeepTheirNames(t *testing.T) {
	var out strings.Builder
	log := zap.New(zapcore.NewCore(JSON(), zapcore.AddSync(&out), zap.InfoLevel)).With(zap.String("replica", "a"))
	log.Info("serving", zap.String("path", "d"))
	log.Info("another message", zap.String("path", "e"))
	for _, want := range []string{`"path":"d","folder":"d"}`, `"path":"e"}`} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("want %s in\n%s", want, &out)
		}
	}
}

func TestEachAliasHasItsStatement(t *testing.T) {
	written := map[[2]string]bool{}
	eachCall(t, func(_ token.Position, _ string, args []ast.Expr) {
		message, _ := literal(args[0])
		for _, arg := range args[1:] {
			if field, ok := arg.(*ast.CallExpr); ok && len(field.Args) > 0 {
				key, _ := literal(field.Args[0])
				written[[2]string{message, key}] = true
			}
		}
	})
	for _, a := range aliases {
		if !written[[2]string{a.message, a.key}] {
			t.Errorf("no statement %q has the field %s, so %q is lost", a.message, a.key, a.released)
		}
	}
}
