//go:build generator

package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// sizes lays structs out. All targets have the same sizes and alignments.
var sizes = types.SizesFor("gc", "amd64")

// structs has the types of the internal packages by name, among them the arguments of the loops.
// Errors are ignored: a package need not compile before its generated files are written.
var structs = sync.OnceValue(func() map[string][]types.Type {
	all := map[string][]types.Type{}
	folders, _ := filepath.Glob("internal/*") // the patterns are valid
	for _, folder := range folders {
		paths, _ := filepath.Glob(folder + "/*.go")
		positions := token.NewFileSet()
		var files []*ast.File
		for _, path := range paths {
			if file, err := parser.ParseFile(positions, path, nil, 0); err == nil && file.Name.Name != "main" && !strings.HasSuffix(path, "_test.go") {
				files = append(files, file)
			}
		}
		config := types.Config{IgnoreFuncBodies: true, Importer: onlyUnsafe{}, Error: func(error) {}}
		checked, _ := config.Check(folder, positions, files, nil)
		for _, name := range checked.Scope().Names() {
			if t, ok := checked.Scope().Lookup(name).(*types.TypeName); ok {
				all[strings.ToLower(name)] = append(all[strings.ToLower(name)], t.Type())
			}
		}
	}
	return all
})

type onlyUnsafe struct{}

func (onlyUnsafe) Import(path string) (*types.Package, error) {
	if path != "unsafe" {
		return nil, errors.ErrUnsupported
	}
	return types.Unsafe, nil
}

// layouts caches layoutOf, which most instructions need.
var layouts = map[string]map[string]int{}

// layoutOf returns the offsets of a struct's fields by name, and its size under "".
func layoutOf(name string) map[string]int {
	if layout, ok := layouts[name]; ok {
		return layout
	}
	found := structs()[strings.ToLower(name)]
	if len(found) != 1 {
		panic(fmt.Sprintf("want one struct %s, found %v", name, found))
	}
	t := found[0].Underlying().(*types.Struct)
	if strings.Contains(t.String(), "invalid type") {
		panic("struct " + name + " has a field of another package, whose size is unknown: " + t.String())
	}
	layout := map[string]int{"": int(sizes.Sizeof(t))}
	for i, offset := range sizes.Offsetsof(slices.Collect(t.Fields())) {
		layout[strings.ToLower(t.Field(i).Name())] = int(offset)
	}
	layouts[name] = layout
	return layout
}

// offsetOf returns the offset of a field, such as tile.aRow. Case does not matter.
func offsetOf(path string) int {
	name, field, _ := strings.Cut(path, ".")
	offset, ok := layoutOf(name)[strings.ToLower(field)]
	if !ok {
		panic("no struct has the field " + path)
	}
	return offset
}

func sizeOf(name string) int { return layoutOf(name)[""] }
