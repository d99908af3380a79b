package kernels

import (
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"unicode"
)

// arguments are the structs whose fields internal/gen finds at offsets that it names by
// hand, by the first part of those names: the offset of tile.aRow is tileARow.
var arguments = map[string]any{
	"tile": tile{}, "prefetch": prefetch{}, "tree": treeTile{}, "leaf": treeLeaf{}, "rows": rows{}, "transposed": transposed{}, "matrices": matrices{}, "panelGather": panelGather{},
	"laneTile": laneTile{}, "laneSum": laneSum{}, "laneWindows": laneWindows{}, "laneBlocks": laneBlocks{}, "laneFold": laneFold{}, "lanePoints": lanePoints{},
	"channels": channels{}, "windows": windows{}, "transform": transform{},
}

// TestOffsets compares the generator's offsets with the structs.
func TestOffsets(t *testing.T) {
	found := map[string]int{}
	for name, value := range generatorConstants(t) {
		prefix := strings.TrimRightFunc(name, func(r rune) bool { return !unicode.IsUpper(r) })
		for prefix != "" && arguments[prefix] == nil {
			prefix = prefix[:len(prefix)-1]
		}
		rest := name[len(prefix):]
		if prefix == "" || rest == "" || !unicode.IsUpper(rune(rest[0])) {
			continue
		}
		found[prefix]++
		of := reflect.TypeOf(arguments[prefix])
		want := of.Size() // leafSize
		if rest != "Size" {
			field, ok := of.FieldByNameFunc(func(field string) bool { return strings.EqualFold(field, rest) })
			if !ok {
				t.Errorf("%s: %v has no such field", name, of)
				continue
			}
			want = field.Offset
		}
		if value != int64(want) {
			t.Errorf("%s is %d in the generator, in %v it is %d", name, value, of, want)
		}
	}
	for prefix, of := range arguments {
		if found[prefix] < 2 {
			t.Errorf("%d offsets of %T were found", found[prefix], of)
		}
	}
}

// generatorConstants are the integer constants of internal/gen.
func generatorConstants(t *testing.T) map[string]int64 {
	t.Helper()
	paths, err := filepath.Glob("internal/gen/*.go")
	if err != nil {
		t.Fatal(err)
	}
	set, files := token.NewFileSet(), []*ast.File(nil)
	for _, path := range paths {
		file, err := parser.ParseFile(set, path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	check := types.Config{Error: func(error) {}} // it knows no imports, and needs none for these
	pkg, _ := check.Check("gen", set, files, nil)
	all := map[string]int64{}
	for _, name := range pkg.Scope().Names() {
		if c, ok := pkg.Scope().Lookup(name).(*types.Const); ok && c.Val().Kind() == constant.Int {
			all[name], _ = constant.Int64Val(c.Val())
		}
	}
	return all
}
