package main

import (
	"errors"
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

// kernelTypes has the types of package kernels, whose structs are the arguments of the loops.
// Errors are ignored: the package need not compile before its generated files are written.
var kernelTypes = sync.OnceValue(func() *types.Scope {
	paths, _ := filepath.Glob("*.go") // the pattern is valid
	positions := token.NewFileSet()
	var files []*ast.File
	for _, path := range paths {
		if file, err := parser.ParseFile(positions, path, nil, 0); err == nil && !strings.HasSuffix(path, "_test.go") {
			files = append(files, file)
		}
	}
	config := types.Config{IgnoreFuncBodies: true, Importer: onlyUnsafe{}, Error: func(error) {}}
	kernels, _ := config.Check("kernels", positions, files, nil)
	return kernels.Scope()
})

type onlyUnsafe struct{}

func (onlyUnsafe) Import(path string) (*types.Package, error) {
	if path != "unsafe" {
		return nil, errors.ErrUnsupported
	}
	return types.Unsafe, nil
}

// layoutOf returns the offsets of a struct's fields by name, and its size under "".
func layoutOf(name string) map[string]int {
	t := kernelTypes().Lookup(name).Type().Underlying().(*types.Struct)
	if strings.Contains(t.String(), "invalid type") {
		panic("struct " + name + " has a field of another package, whose size is unknown: " + t.String())
	}
	layout := map[string]int{"": int(sizes.Sizeof(t))}
	for i, offset := range sizes.Offsetsof(slices.Collect(t.Fields())) {
		layout[t.Field(i).Name()] = int(offset)
	}
	return layout
}

// offsetOf returns the offset of a field in package kernels, such as tile.aRow.
func offsetOf(path string) int {
	name, field, _ := strings.Cut(path, ".")
	offset, ok := layoutOf(name)[field]
	if !ok {
		panic("package kernels has no field " + path)
	}
	return offset
}

func sizeOf(name string) int { return layoutOf(name)[""] }
