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

// typeSizes computes the memory layout of the kernels' argument structs. amd64
// and arm64 have the same sizes and alignments.
var typeSizes = types.SizesFor("gc", "amd64")

// typesByLowercaseName parses the packages in kernels/internal once, and
// returns their types, which include the kernels' argument structs. It ignores
// type errors, because a package need not compile before its generated files
// are written.
var typesByLowercaseName = sync.OnceValue(func() map[string][]types.Type {
	all := map[string][]types.Type{}
	folders, _ := filepath.Glob("internal/*") // Glob fails only if the pattern is malformed
	for _, folder := range folders {
		paths, _ := filepath.Glob(folder + "/*.go")
		positions := token.NewFileSet()
		var files []*ast.File
		for _, path := range paths {
			if file, err := parser.ParseFile(positions, path, nil, 0); err == nil && file.Name.Name != "main" && !strings.HasSuffix(path, "_test.go") {
				files = append(files, file)
			}
		}
		config := types.Config{IgnoreFuncBodies: true, Importer: unsafeOnlyImporter{}, Error: func(error) {}}
		checked, _ := config.Check(folder, positions, files, nil)
		for _, name := range checked.Scope().Names() {
			if t, ok := checked.Scope().Lookup(name).(*types.TypeName); ok {
				all[strings.ToLower(name)] = append(all[strings.ToLower(name)], t.Type())
			}
		}
	}
	return all
})

// An unsafeOnlyImporter is a types.Importer that can import only package
// unsafe. So an argument struct of a kernel cannot embed or contain a type from
// another package.
type unsafeOnlyImporter struct{}

func (unsafeOnlyImporter) Import(path string) (*types.Package, error) {
	if path != "unsafe" {
		return nil, errors.ErrUnsupported
	}
	return types.Unsafe, nil
}

// fieldOffsetsByStruct caches the results of structFieldOffsets, because most
// emitted instructions look up a field offset.
var fieldOffsetsByStruct = map[string]map[string]int{}

// structFieldOffsets returns the byte offsets of a struct's fields, by their
// names in lower case. The key "" has the struct's size. It panics unless
// exactly one type in the kernels' internal packages has the name.
func structFieldOffsets(structName string) map[string]int {
	if layout, ok := fieldOffsetsByStruct[structName]; ok {
		return layout
	}
	found := typesByLowercaseName()[strings.ToLower(structName)]
	if len(found) != 1 {
		panic(fmt.Sprintf("want one struct %s, found %v", structName, found))
	}
	t := found[0].Underlying().(*types.Struct)
	if strings.Contains(t.String(), "invalid type") {
		panic("struct " + structName + " has a field of another package, whose size is unknown: " + t.String())
	}
	layout := map[string]int{"": int(typeSizes.Sizeof(t))}
	for i, offset := range typeSizes.Offsetsof(slices.Collect(t.Fields())) {
		layout[strings.ToLower(t.Field(i).Name())] = int(offset)
	}
	fieldOffsetsByStruct[structName] = layout
	return layout
}

// offsetOf returns the byte offset of a field in a kernel's argument struct,
// given a name such as "tile.aRowStride". The name is case-insensitive.
func offsetOf(structDotField string) int {
	name, field, _ := strings.Cut(structDotField, ".")
	offset, ok := structFieldOffsets(name)[strings.ToLower(field)]
	if !ok {
		panic("no struct has the field " + structDotField)
	}
	return offset
}

func sizeOf(structName string) int { return structFieldOffsets(structName)[""] }
