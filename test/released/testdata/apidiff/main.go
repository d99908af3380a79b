// Apidiff compares the APIs of two checkouts. It needs tools/go.mod.
//
//	apidiff write FOLDER SOURCE PACKAGE...
//	apidiff compare OLD_FOLDER OLD_PACKAGE NEW_FOLDER NEW_PACKAGE
//
// Unlike the command of golang.org/x/exp, it takes the types from the build cache instead of checking
// all dependencies again. It also leaves out the paths of source files.
package main

import (
	"bytes"
	"go/token"
	"go/types"
	"log"
	"os"
	"path/filepath"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/gcexportdata"
	"golang.org/x/tools/go/packages"
)

func main() {
	switch command, args := os.Args[1], os.Args[2:]; command {
	case "write":
		write(args[0], args[1], args[2:])
	case "compare":
		check(apidiff.Changes(read(args[0], args[1]), read(args[2], args[3])).TextIncompatible(os.Stdout, false))
	default:
		log.Fatalf("unknown command %s", command)
	}
}

func write(dir, source string, paths []string) {
	loaded, err := packages.Load(&packages.Config{Dir: source, Mode: packages.NeedName | packages.NeedTypes}, paths...)
	check(err)
	if packages.PrintErrors(loaded) > 0 {
		os.Exit(1)
	}
	pruned := map[*types.Package]bool{}
	for _, p := range loaded {
		prune(p.Types, pruned)
		var api bytes.Buffer
		check(gcexportdata.Write(&api, token.NewFileSet(), p.Types))
		file := filepath.Join(dir, p.PkgPath+".api")
		check(os.MkdirAll(filepath.Dir(file), 0o700))
		check(os.WriteFile(file, api.Bytes(), 0o600))
	}
}

// prune replaces the types of private fields, which would pull whole libraries into a file. Of such a
// type only its comparability belongs to the API.
func prune(p *types.Package, pruned map[*types.Package]bool) {
	if pruned[p] {
		return
	}
	pruned[p] = true
	for _, imported := range p.Imports() {
		prune(imported, pruned)
	}
	for _, name := range p.Scope().Names() {
		named, ok := p.Scope().Lookup(name).Type().(*types.Named)
		if !ok || named.TypeParams() != nil {
			continue
		}
		if s, ok := named.Underlying().(*types.Struct); ok {
			for field := range s.Fields() {
				if !field.Exported() && !field.Embedded() {
					*field = *types.NewField(token.NoPos, field.Pkg(), field.Name(), standIn(field.Type()), false)
				}
			}
		}
	}
}

func standIn(t types.Type) types.Type {
	if types.Comparable(t) {
		return types.Typ[types.Int]
	}
	return types.NewSlice(types.Typ[types.Int])
}

func read(dir, path string) *types.Package {
	api, err := os.ReadFile(filepath.Join(dir, path+".api"))
	check(err)
	p, err := gcexportdata.Read(bytes.NewReader(api), token.NewFileSet(), map[string]*types.Package{}, path)
	check(err)
	return p
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
