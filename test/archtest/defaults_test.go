package archtest

import (
	"errors"
	"go/ast"
	"go/token"
	"go/types"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/internal/test/skip"
)

// These tests keep the choice of a job's defaults in one place: only the rules in job/rules.go write a
// default, only job.Resolve orders them, and only the driver in internal/prepare/resolve calls that.

// writesJobs has the files and folders outside package job that may assign to the fields of a job.File, each with
// the reason why that is not a default. A colon limits an entry to one field.
var writesJobs = map[string]string{
	"test/bench":    "derives the jobs that it measures",
	"internal/lab":  "derives the jobs that it measures",
	"test":          "is not part of the programs",
	"internal/test": "is not part of the programs",

	"train/continue.go":                             "writes the typed job that continues a run, from the record of that run",
	"train/loop.go:Schedule":                        "records the rates that a script's loop has chosen",
	"train/loop.go:StopAfter":                       "records the end of a script's loop",
	"internal/coordinator/rate_changes.go:Schedule": "gives a job that exists the rates of its script's loop",
	"internal/prepare/data_named.go":                "describes how to read a set for an evaluation, in a file that is never trained",
	"internal/prepare/form.go:Weights":              "drops the record of an earlier job's weights, if a visitor has edited its file to name others",
	"internal/prepare/untrained.go:Weights":         "asks which recipe a run's job file had before its weights were loaded",
	"internal/prepare/resolve/plan.go:MaxSteps":     "searches the plan of the whole job, which its trial gets too",
	"weights/network.go":                            "describes a network for inference, in a file that is never trained",
	"internal/runs/cluster.go:Checkpoint":           "describes a job that exists",

	"cmd/internal/cli/commands/benchcmd/curves.go:PlanFor":    "measures a job without its plan too",
	"cmd/internal/cli/commands/datacmd/sample.go:Input":       "describes how to read a set, in a file that is never trained",
	"cmd/internal/cli/commands/modelcmd/summary.go:Auxiliary": "applies a flag",
	"cmd/internal/cli/commands/modulecmd/steps.go:Teacher":    "counts the steps of a job without opening its teacher",
	"cmd/internal/cli/commands/traincmd/repeat.go:Weights":    "compares a job with a run, apart from the loaded weights",
	"cmd/internal/cli/commands/traincmd/repeat.go:Schedule":   "compares a job with a run, apart from its loop's rates",
	"cmd/internal/cli/commands/traincmd/repeat.go:StopAfter":  "compares a job with a run, apart from its loop's end",
}

// A sourceTree type-checks the project's packages from their source. It knows no other packages, and ignores
// the errors that follow from that, so it compiles nothing.
type sourceTree struct {
	positions *token.FileSet
	files     map[string][]*ast.File // by import path
	imported  map[string]*types.Package
}

func readSourceTree(t *testing.T) *sourceTree {
	s := &sourceTree{token.NewFileSet(), map[string][]*ast.File{}, map[string]*types.Package{}}
	eachSourceIn(t, s.positions, func(file *ast.File) {
		path := "convoy/" + filepath.ToSlash(filepath.Dir(s.nameOf(file)))
		s.files[path] = append(s.files[path], file)
	})
	return s
}

// nameOf returns the path of a node's file in the checkout.
func (s *sourceTree) nameOf(n ast.Node) string {
	return strings.TrimPrefix(filepath.ToSlash(s.positions.Position(n.Pos()).Filename), top+"/")
}

func (s *sourceTree) Import(path string) (*types.Package, error) {
	if s.files[path] == nil || !s.dependsOnJob(path) {
		return nil, errors.New("not needed")
	}
	if s.imported[path] == nil {
		s.imported[path] = s.check(path, nil)
	}
	return s.imported[path], nil
}

// dependsOnJob reports whether a package is job, or imports it directly.
func (s *sourceTree) dependsOnJob(path string) bool {
	return path == "convoy/job" || slices.ContainsFunc(s.files[path], func(f *ast.File) bool {
		return slices.ContainsFunc(f.Imports, func(i *ast.ImportSpec) bool { return i.Path.Value == `"convoy/job"` })
	})
}

// check type-checks a package. It looks into functions only if it has an info to fill.
func (s *sourceTree) check(path string, info *types.Info) *types.Package {
	config := types.Config{Importer: s, IgnoreFuncBodies: info == nil, Error: func(error) {}}
	pkg, _ := config.Check(path, s.positions, s.files[path], info)
	return pkg
}

// jobFieldIn returns the field of a job.File that an assignment to target changes, such as "Data" for
// p.File.Data.Dir, or "".
func jobFieldIn(info *types.Info, target ast.Expr) string {
	for {
		switch e := ast.Unparen(target).(type) {
		case *ast.IndexExpr:
			target = e.X
		case *ast.SelectorExpr:
			if t := info.TypeOf(e.X); t != nil && strings.TrimPrefix(t.String(), "*") == "convoy/job.File" {
				return e.Sel.Name
			}
			target = e.X
		default:
			return ""
		}
	}
}

// assigned returns the expressions to which a node assigns, or whose address it takes.
func assigned(n ast.Node) []ast.Expr {
	switch n := n.(type) {
	case *ast.AssignStmt:
		return n.Lhs
	case *ast.IncDecStmt:
		return []ast.Expr{n.X}
	case *ast.UnaryExpr:
		if n.Op == token.AND {
			return []ast.Expr{n.X}
		}
	}
	return nil
}

func mayWriteJobs(name string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(writesJobs)), func(path string) bool { return strings.HasPrefix(name+"/", path+"/") })
}

func TestOnlyTheRulesChooseDefaults(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	s, resolvers := readSourceTree(t), map[string]bool{}
	for path, files := range s.files {
		if path == "convoy/job" {
			checkResolver(t, s, files)
			continue
		}
		info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Uses: map[*ast.Ident]types.Object{}}
		s.check(path, info)
		for _, used := range info.Uses {
			if f, is := used.(*types.Func); !is || f.Pkg() == nil || f.Pkg().Path() != "convoy/job" {
				continue
			}
			if s.nameOf(&ast.Ident{NamePos: used.Pos()}) == "job/resolve.go" {
				resolvers[path] = true
			}
		}
		for _, file := range files {
			checkAssignments(t, s, info, file)
		}
	}
	if callers := slices.Sorted(maps.Keys(resolvers)); !slices.Equal(callers, []string{"convoy/internal/prepare/resolve"}) {
		t.Errorf("job.Resolve is called in %v: want only the driver in internal/prepare/resolve", callers)
	}
}

// checkAssignments reports the assignments to a job's fields in a file outside package job. The data keys are
// exempt: they say where a set was found and how it was read, which the resolver takes as a fact.
func checkAssignments(t *testing.T, s *sourceTree, info *types.Info, file *ast.File) {
	name := s.nameOf(file)
	if mayWriteJobs(name) {
		return
	}
	for n := range ast.Preorder(file) {
		for _, target := range assigned(n) {
			if field := jobFieldIn(info, target); field != "" && field != "Data" && writesJobs[name+":"+field] == "" {
				t.Errorf("%s: this changes the field %s of a job: choose a default in a rule of job/rules.go", s.positions.Position(target.Pos()), field)
			}
		}
	}
}

// checkResolver checks package job itself. Only a draft can claim a key, so it is enough to check where drafts
// are used.
func checkResolver(t *testing.T, s *sourceTree, files []*ast.File) {
	for _, file := range files {
		name := filepath.Base(s.nameOf(file))
		isResolver := name == "resolve.go"
		for n := range ast.Preorder(file) {
			switch id, _ := n.(*ast.Ident); {
			case id == nil, isResolver:
			case id.Name == "draft" && !strings.HasPrefix(name, "rules"):
				t.Errorf("%s: only the files of the rules may change a draft", s.positions.Position(id.Pos()))
			case id.Name == "followRules", id.Name == "rules" && name != "rules.go":
				t.Errorf("%s: only job.Resolve applies the list of rules", s.positions.Position(id.Pos()))
			}
		}
	}
}
