package logs

import (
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
)

// relays pass on the constant messages of others.
var relays = []string{"internal/system/logs/logs.go", "ps/raftnode/logger.go", "internal/coordinator/calllog.go"}

// jsonTypes has the type that each of zap's constructors writes.
var jsonTypes = map[string]string{
	"String": "string", "Stringer": "string", "ByteString": "string", "Bool": "boolean", "Strings": "list", "Dict": "object", "Object": "object", "Any": "any",
	"Int": "number", "Int64": "number", "Uint32": "number", "Uint64": "number", "Float64": "number", "Duration": "any",
}

var statement = regexp.MustCompile(`(?i:log|logs|logger|seldom)(\.\w+\(.*\))?\.(Debug|Info|Warn|Error|Log|Event)[fw]?$`)

func TestMessagesAreConstantAndFieldsDocumented(t *testing.T) {
	listed, used, statements := documented(t), map[string]bool{}, 0
	eachCall(t, func(at token.Position, name string, args []ast.Expr) {
		if kind := jsonTypes[strings.TrimPrefix(name, "zap.")]; kind != "" && strings.HasPrefix(name, "zap.") {
			key, constant := literal(args[0])
			if used[key] = true; listed[key] != kind && (constant || !slices.Contains(relays, at.Filename)) {
				t.Errorf("%s: docs/reference/logs.md lists no field %q of type %s", at, key, kind)
			}
		}
		if !statement.MatchString(name) || slices.Contains(relays, at.Filename) {
			return
		}
		if statements++; strings.HasSuffix(name, ".Log") {
			args = args[1:]
		}
		if message, constant := literal(args[0]); !constant || strings.Contains(message, "%") {
			t.Errorf("%s: the message is not a constant: put what varies into fields", at)
		}
	})
	for key := range listed {
		if !used[key] {
			t.Errorf("no statement has the documented field %q", key)
		}
	}
	if statements < 100 {
		t.Errorf("found only %d statements", statements)
	}
}

// documented returns the type of each field.
func documented(t *testing.T) map[string]string {
	page, err := os.ReadFile("../../../docs/reference/logs.md")
	if err != nil {
		t.Fatal(err)
	}
	fields := map[string]string{}
	for _, row := range regexp.MustCompile(`(?m)^\| (.*) \| (string|number|boolean|list|object) \|`).FindAllStringSubmatch(string(page), -1) {
		for key := range strings.SplitSeq(row[1], ", ") {
			fields[strings.Trim(key, "`")] = row[2]
		}
	}
	return fields
}

func literal(e ast.Expr) (string, bool) {
	if l, ok := e.(*ast.BasicLit); ok {
		text, err := strconv.Unquote(l.Value)
		return text, err == nil
	}
	return "", false
}

// eachCall visits the product's calls that have arguments.
func eachCall(t *testing.T, visit func(at token.Position, name string, args []ast.Expr)) {
	all, err := productCalls()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range all {
		visit(c.at, c.name, c.args)
	}
}

type productCall struct {
	at   token.Position
	name string
	args []ast.Expr
}

// productCalls parses the product once for all tests.
var productCalls = sync.OnceValues(func() (all []productCall, err error) {
	files := token.NewFileSet()
	err = fs.WalkDir(os.DirFS("../../.."), ".", func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.IsDir() && path != "." && (path[0] == '.' || slices.Contains([]string{"bench", "bin", "test", "tools", "internal/test"}, path)) {
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(filepath.Join("../../..", path))
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(files, path, source, parser.SkipObjectResolution)
		for n := range ast.Preorder(file) {
			if call, ok := n.(*ast.CallExpr); ok && len(call.Args) > 0 {
				name := string(source[call.Fun.Pos()-file.FileStart : call.Fun.End()-file.FileStart])
				all = append(all, productCall{files.Position(call.Pos()), name, call.Args})
			}
		}
		return err
	})
	return all, err
})
