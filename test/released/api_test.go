//go:build released

package released

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	_ "convoy/api"
	"convoy/internal/lists"
)

// exported has the packages that other programs may import, by the release that added them.
var exported = [][]string{
	1: {"api", "client", "job", "models", "nn", "optim", "data", "kernels", "checkpoint"},
	2: {"weights", "keys", "digest", "gradient"},
	3: {"infer", "infer/inferhttp", "train"},
	4: {},
	5: {"data/dicom"},
	6: {},
	7: {},
}

// TestGoAPI lets apidiff look for changes that break a program that imports Convoy.
func TestGoAPI(t *testing.T) {
	const top = "../.."
	tool := filepath.Join(t.TempDir(), "apidiff")
	succeed(t, "", "go", top, "build", "-modfile=tools/go.mod", "-buildvcs=false", "-ldflags=-s -w", "-o", tool, "./test/released/testdata/apidiff")
	// describe writes a checkout's API, for the packages that a release exports. It returns their paths.
	describe := func(t *testing.T, dir, source string, number int) []string {
		paths := lists.Map(slices.Concat(exported[:number+1]...), func(name string) string { return "convoy/" + name })
		if number >= 5 {
			paths = append(paths, "convoy/internal/data/core")
		}
		succeed(t, "", tool, top, append([]string{"write", dir, source}, paths...)...)
		return paths
	}
	now := t.TempDir()
	describe(t, now, ".", newest)
	each(t, func(t *testing.T, old *release) {
		dir := t.TempDir()
		recall(t, old, dir, func(old *built) []string { return describe(t, dir, old.source, old.number) })
		changes := func(before, today string) []string {
			out := succeed(t, "", tool, top, "compare", dir, "convoy/"+before, now, "convoy/"+today)
			return slices.Collect(strings.Lines(out))
		}
		for _, name := range slices.Concat(exported[:old.number+1]...) {
			breaks := changes(name, name)
			switch { // the fields and methods of data's aliases
			case name == "data" && old.number < 5:
				breaks = append(breaks, slices.DeleteFunc(changes(name, "internal/data/core"), outsideCore.MatchString)...)
			case name == "data":
				breaks = append(breaks, lists.Where(changes("internal/data/core", "internal/data/core"), aliasedMembers(t, old).MatchString)...)
			}
			if breaks = slices.DeleteFunc(breaks, isMove); len(breaks) > 0 {
				t.Errorf("package %s breaks programs that were written against %s:\n%s", name, old, strings.Join(breaks, ""))
			}
		}
	})
}

// outsideCore matches apidiff's line for a top-level name of package data that its core does not have.
var outsideCore = regexp.MustCompile(`^- \w+: removed\n`)

// aliasedMembers matches apidiff's line for a field or method of a type that a release's package data
// takes from its core.
func aliasedMembers(t *testing.T, old *release) *regexp.Regexp {
	source, err := os.ReadFile(filepath.Join(old.source, "data", "aliases.go"))
	must(t, err)
	names := lists.Map(regexp.MustCompile(`= core\.(\w+)`).FindAllStringSubmatch(string(source), -1), func(m []string) string { return m[1] })
	return regexp.MustCompile(`^- \(?\*?(` + strings.Join(names, "|") + `)\)?\.`)
}

// moves has the types that moved between packages that are not public, or that left an alias behind.
// apidiff does not follow an alias into another package. Copies is an alias of Duplicates.
var moves = strings.NewReplacer(
	"convoy/internal/data/core.", "", "convoy/data.", "", "Copies", "Duplicates",
	"convoy/models/zoo.", "convoy/internal/zoo.",
	"convoy/internal/formats/card.", "convoy/internal/job/card.",
	"convoy/internal/modelfile.", "convoy/internal/modelfile.",
	"convoy/internal/runs.", "convoy/internal/runs.",
	"encoding/json.RawMessage", "encoding/json/jsontext.Value", // an alias since Go 1.27
)

// isMove reports whether a line of apidiff only names one of moves.
func isMove(line string) bool {
	_, change, _ := strings.Cut(strings.TrimSpace(line), ": changed from ")
	before, after, _ := strings.Cut(change, " to ")
	return change != "" && moves.Replace(before) == moves.Replace(after)
}

// messages returns what goes over the wire: the fields of every message with their
// numbers and types, and the methods of every service.
func messages(files *protoregistry.Files) map[string]bool {
	all := map[string]bool{}
	var message func(protoreflect.MessageDescriptor)
	message = func(m protoreflect.MessageDescriptor) {
		for i := range m.Fields().Len() {
			f := m.Fields().Get(i)
			kind := f.Kind().String()
			if f.Message() != nil {
				kind = string(f.Message().FullName())
			}
			all[fmt.Sprintf("%s = %d %s %s", f.FullName(), f.Number(), f.Cardinality(), kind)] = true
		}
		for i := range m.Messages().Len() {
			message(m.Messages().Get(i))
		}
	}
	files.RangeFiles(func(file protoreflect.FileDescriptor) bool {
		for i := range file.Messages().Len() {
			message(file.Messages().Get(i))
		}
		for i := range file.Enums().Len() {
			values := file.Enums().Get(i).Values()
			for k := range values.Len() {
				all[fmt.Sprintf("%s = %d", values.Get(k).FullName(), values.Get(k).Number())] = true
			}
		}
		for i := range file.Services().Len() {
			methods := file.Services().Get(i).Methods()
			for k := range methods.Len() {
				m := methods.Get(k)
				all[fmt.Sprintf("%s(%s %t) (%s %t)", m.FullName(), m.Input().FullName(), m.IsStreamingClient(), m.Output().FullName(), m.IsStreamingServer())] = true
			}
		}
		return true
	})
	return all
}

func TestGRPC(t *testing.T) { each(t, testGRPC) }

func testGRPC(t *testing.T, old *release) {
	set := filepath.Join(t.TempDir(), "set")
	protos, err := filepath.Glob(filepath.Join(old.source, "api", "*.proto"))
	if err != nil {
		t.Fatal(err)
	}
	c := exec.Command("protoc", append([]string{"--include_imports", "--descriptor_set_out=" + set, "-I", filepath.Join(old.source, "api")}, protos...)...)
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("protoc: %v\n%s", err, out)
	}
	text, err := os.ReadFile(set)
	if err != nil {
		t.Fatal(err)
	}
	var described descriptorpb.FileDescriptorSet
	if err := proto.Unmarshal(text, &described); err != nil {
		t.Fatal(err)
	}
	files, err := protodesc.NewFiles(&described)
	if err != nil {
		t.Fatal(err)
	}
	now := messages(protoregistry.GlobalFiles) // package api registers today's
	before := messages(files)
	if len(before) < 100 {
		t.Fatalf("only %d fields and methods", len(before))
	}
	for _, what := range slices.Sorted(maps.Keys(before)) {
		if !now[what] {
			t.Errorf("gone or changed: %s", what)
		}
	}
}
