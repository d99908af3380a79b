package commands

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/commands/clustercmd"
	"convoy/cmd/internal/cli/commands/datacmd"
	"convoy/cmd/internal/cli/commands/doctorcmd"
	"convoy/cmd/internal/cli/commands/jobcmd"
	"convoy/cmd/internal/cli/commands/modelcmd"
	"convoy/cmd/internal/cli/commands/servecmd"
	"convoy/cmd/internal/cli/follow"
	"convoy/cmd/internal/cli/inputs"
	"convoy/cmd/internal/cli/page"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/evaluate"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/lab"
	"convoy/internal/lab/chaos"
	"convoy/internal/runs"
)

const schemaFile = "../../../../docs/output.schema.json"

var update = flag.Bool("update", false, "write "+schemaFile+" instead of comparing it")

// outputs has the type that each command prints, by the names of their definitions.
var outputs = map[string]any{
	"bench-cores": lab.CoresResult{}, "bench-cores-whole": lab.WholeResult{}, "bench-infer": lab.InferResult{}, "bench-kernels": lab.KernelsResult{}, "bench-scaling": lab.ScalingResult{}, "bench-scaling-to-accuracy": lab.Times{}, "bench-step": lab.StepResult{}, "chaos": chaos.Report{},
	"cluster-add cluster-remove cluster-status cluster-transfer-leader": clustercmd.ClusterJSON{},
	"cluster-backup cluster-restore":                                    clustercmd.BackupJSON{}, "cluster-recover": clustercmd.RecoveryJSON{}, "cluster-retention": clustercmd.RetentionJSON{},
	"data-delete job-delete": remote.DeletionJSON{}, "data-list job-usage": remote.UsageJSON{},
	"data-check": datacmd.CheckedJSON{}, "data-converter": datacmd.ConverterJSON{}, "data-fetch": datacmd.FetchJSON{}, "data-import data-verify": datacmd.ImportedJSON{}, "data-sample": datacmd.SampleJSON{},
	"doctor": doctorcmd.DoctorJSON{}, "error": cli.Failure{}, "healthcheck": servecmd.HealthJSON{}, "version": cli.Build{},
	"job-cancel job-pause job-resume job-status job-submit job-update job-watch": runs.StatusJSON{}, "job-submit-dry-run train-dry-run": inputs.DryRunJSON{},
	"cluster-drain cluster-undrain": clustercmd.DrainsJSON{}, "job-cancel-where": jobcmd.CancellationJSON{},
	"job-compare": []jobcmd.ComparedJSON{}, "job-diff": jobcmd.DiffJSON{}, "job-history": []runs.EpochJSON{}, "job-ledger": jobcmd.RowJSON{},
	"job-list": []runs.StatusJSON{}, "job-logs": jobcmd.LogLineJSON{}, "job-model": jobcmd.DownloadJSON{}, "job-note job-tag": jobcmd.LabelledJSON{},
	"job-plot job-report model-features": cli.FileJSON{}, "job-verify": jobcmd.VerdictJSON{}, "job-web": page.PersonalPageJSON{}, "job-web-link": jobcmd.LinksJSON{},
	"job-sweep job-sweep-cancel job-sweep-status job-sweep-watch train-sweep": runs.SweepJSON{},
	"job-sweep-dry-run train-sweep-dry-run":                                   inputs.PlannedSweepJSON{}, "job-sweep-list": []jobcmd.SweepSummaryJSON{},
	"cluster-evict token-enable token-list token-revoke": []clustercmd.TokenJSON{},
	"token-create": clustercmd.CreatedTokenJSON{}, "login": clustercmd.LoginJSON{}, "logout": clustercmd.LogoutJSON{},
	"keys-add": []clustercmd.AddedKeyJSON{}, "keys-init": clustercmd.AuthorityJSON{}, "keys-list keys-revoke": []clustercmd.KeyJSON{},
	"model-calibrate": evaluate.Calibration{}, "model-compare": evaluate.ModelComparisonJSON{},
	"model-eval": evaluate.EvaluationJSON{}, "model-export": modelcmd.ExportJSON{}, "model-fetch": []modelcmd.FetchedWeightsJSON{}, "model-list": []scoring.Summary{},
	"model-embed": modelcmd.EmbeddingsJSON{}, "model-explain": modelcmd.ExplanationJSON{}, "model-predict-file": modelcmd.PredictionsFileJSON{},
	"model-predict-line": modelcmd.PredictionJSON{}, "model-predict-unread": modelcmd.UnreadJSON{},
	"model-predict": []modelcmd.PredictionJSON{}, "model-summary": scoring.Summary{}, "train": runs.Result{}, "webhook": follow.EndJSON{},
}

// synonym matches names for things that have another one.
var synonym = regexp.MustCompile(`^(id|(job|sweep|worker|replica)_id|coordinators?|state|status|accuracy|loss|top5|top5_accuracy|hash|sha256|state_digest|` +
	`learning_rate|iteration|took|duration|size|path|dir|dataset|count|total|min|max|timestamp|finding)$|(^|_)(ms|us|nanos|percent|mb|mib)$`)

// schema is the part of JSON Schema that the outputs need.
type schema struct {
	Ref         string   `json:"$ref,omitempty"`
	Type        any      `json:"type,omitempty"`
	AnyOf       []schema `json:"anyOf,omitempty"`
	Items       *schema  `json:"items,omitempty"`
	Values      *schema  `json:"additionalProperties,omitempty"`
	Format      string   `json:"format,omitempty"`
	Description string   `json:"description,omitempty"`

	kind string // what all fields of one name must share
}

// schemaWriter turns types into definitions, and checks their names.
type schemaWriter struct {
	t        *testing.T
	meanings map[string]string       // by name, or by TYPE.name
	used     map[string]bool         // meanings
	kinds    map[string]string       // by name
	objects  map[string]string       // definitions
	types    map[string]reflect.Type // of those
}

// A jsonField is a member of the object that a struct becomes.
type jsonField struct {
	Name     string // "" for an embedded struct, whose members take its place
	Type     reflect.Type
	Optional bool // left out if it is empty
}

func fieldsOf(t reflect.Type) (all []jsonField) {
	for f := range t.Fields() {
		name, option, _ := strings.Cut(f.Tag.Get("json"), ",")
		if f.Anonymous && name != "-" {
			all = append(all, jsonField{Name: name, Type: f.Type, Optional: option != ""})
		} else if f.IsExported() && name != "-" {
			all = append(all, jsonField{cmp.Or(name, f.Name), f.Type, option != ""})
		}
	}
	return all
}

func compact(v any) string {
	b, _ := json.Marshal(v) // of strings and booleans
	return string(b)
}

func (w *schemaWriter) of(t reflect.Type) schema {
	switch zero := reflect.Zero(t); {
	case t == reflect.TypeFor[time.Time]() || t.Kind() == reflect.String:
		return schema{Type: "string", kind: "string"}
	case t == reflect.TypeFor[json.RawMessage]() || t.Kind() == reflect.Struct && t.PkgPath() == "convoy/kernels":
		return schema{Type: "object", kind: "object"}
	case t.Kind() == reflect.Bool:
		return schema{Type: "boolean", kind: "boolean"}
	case zero.CanInt() || zero.CanUint():
		return schema{Type: "integer", kind: "number"}
	case zero.CanFloat():
		return schema{Type: []string{"number", "null"}, kind: "number"}
	case t.Kind() == reflect.Pointer:
		return w.of(t.Elem())
	case t.Kind() == reflect.Slice || t.Kind() == reflect.Array:
		item := w.of(t.Elem())
		return schema{Type: "array", Items: &item, kind: "array of " + item.kind}
	case t.Kind() == reflect.Map:
		value := w.of(t.Elem())
		return schema{Type: "object", Values: &value, kind: "map of " + value.kind}
	case t.Kind() == reflect.Struct:
		return schema{Ref: "#/$defs/" + w.object(t), kind: "object"}
	}
	return schema{}
}

// publishedNames has the names of the definitions whose types are called differently.
var publishedNames = map[string]string{
	"CreatedToken": "Created", "LabBaseline": "ScalingBaseline", "LabCoresCurve": "CoresCurve",
	"LabCoresEstimate": "CoresEstimate", "LabCoresPoint": "CoresPoint", "LabCoresResult": "CoresResult",
	"LabInferResult": "BenchInferResult", "LabKernelRate": "BenchRate", "LabKernelsResult": "BenchKernelsResult",
	"LabLayer": "BenchLayer", "LabLayerResult": "BenchLayerResult", "LabLayerTimes": "BenchLayerTimes",
	"LabLimit": "BenchLimit", "LabLink": "ScalingLink", "LabMeasuredSpeedUp": "CoresMeasured",
	"LabNetworkResult": "BenchNetworkResult", "LabOperatorTime": "BenchOperatorTime", "LabPeak": "BenchPeak",
	"LabScalingPoint": "ScalingPoint", "LabScalingResult": "ScalingResult", "LabSerialPart": "CoresSerialPart",
	"LabStepResult": "BenchStepResult", "LabTimeEstimate": "ScalingEstimate", "LabTimes": "ScalingTimes",
	"LabTraffic": "ScalingTraffic", "LabTrainBaseline": "ScalingTrainBaseline", "LabTrainedRun": "ScalingTraining",
	"LabWaitingPlace": "CoresPart", "LabWaitingShare": "CoresLoss", "LabWholePoint": "CoresWholePoint",
	"LabWholeResult": "CoresWholeResult", "LabWorkerLink": "ScalingWorkerLink", "NnOperator": "NetplanOperator",
	"NnPlan": "NetplanPlan", "NnRewrite": "NetplanRewrite",
}

// object defines a struct, with a line for each field, and returns its name.
func (w *schemaWriter) object(t reflect.Type) (name string) {
	// The names of definitions stay when a type moves or is renamed.
	qualified := strings.NewReplacer("cli.File", "File", "jobcmd.Diff", "jobcmd.Parting", "job.Metadata", "job.Labels").Replace(strings.TrimSuffix(t.String(), "JSON"))
	if pkg := t.PkgPath(); strings.HasPrefix(pkg, "convoy/cmd/internal/cli/") || slices.Contains([]string{"convoy/internal/runs", "convoy/internal/evaluate/scoring", "convoy/internal/evaluate", "convoy/internal/evaluate/cautions"}, pkg) {
		_, qualified, _ = strings.Cut(qualified, ".")
	}
	for part := range strings.SplitSeq(qualified, ".") {
		name += strings.ToUpper(part[:1]) + part[1:]
	}
	name = cmp.Or(publishedNames[name], name)
	if first := w.types[name]; first != nil && first != t {
		w.t.Errorf("%v and %v both define %s: rename one", first, t, name)
	}
	w.types[name] = t
	if w.objects[name] != "" {
		return name
	}
	var head struct {
		Type     string   `json:"type"`
		AllOf    []schema `json:"allOf,omitempty"`
		Required []string `json:"required,omitempty"`
	}
	head.Type = "object"
	var lines []string
	for _, f := range fieldsOf(t) {
		if f.Name == "" {
			head.AllOf = append(head.AllOf, w.of(f.Type))
			continue
		}
		if !f.Optional {
			head.Required = append(head.Required, f.Name)
		}
		lines = append(lines, fmt.Sprintf("\n  %q:%s", f.Name, compact(w.field(name, f))))
	}
	w.objects[name] = strings.TrimSuffix(compact(head), "}") + `,"properties":{` + strings.Join(lines, ",") + "}}"
	return name
}

func (w *schemaWriter) field(object string, f jsonField) schema {
	s := w.of(f.Type)
	if _, nullable := s.Type.([]string); f.Type.Kind() == reflect.Pointer && !f.Optional && !nullable {
		s = schema{AnyOf: []schema{s, {Type: "null"}}, kind: s.kind}
	}
	key := object + "." + f.Name
	if w.kinds[f.Name] = cmp.Or(w.kinds[f.Name], s.kind); w.kinds[f.Name] != s.kind {
		w.t.Errorf("%s is %s, and elsewhere %s: rename one", key, s.kind, w.kinds[f.Name])
	}
	if synonym.MatchString(f.Name) {
		w.t.Errorf("%s is a synonym: use the name in docs/reference/json.md", key)
	}
	if w.meanings[key] == "" {
		key = f.Name
	}
	if s.Description, w.used[key] = w.meanings[key], true; s.Description == "" {
		w.t.Errorf("%s.%s is not in testdata/names.txt: use a name from there, or add it", object, f.Name)
	}
	if strings.HasPrefix(s.Description, "when ") {
		s.Format = "date-time"
	}
	return s
}

// TestSchema generates the schema from the types and from testdata/names.txt.
func TestSchema(t *testing.T) {
	w := schemaWriter{t, map[string]string{}, map[string]bool{}, map[string]string{}, map[string]string{}, map[string]reflect.Type{}}
	glossary, err := os.ReadFile("testdata/names.txt")
	must(t, err)
	for line := range strings.Lines(string(glossary)) {
		if name, meaning, _ := strings.Cut(strings.TrimSpace(line), " "); name != "#" {
			w.meanings[name] = meaning
		}
	}
	var lines []string
	for names, v := range outputs {
		for name := range strings.FieldsSeq(names) {
			lines = append(lines, fmt.Sprintf("%q:%s", name, compact(w.of(reflect.TypeOf(v)))))
		}
	}
	slices.Sort(lines)
	for _, name := range slices.Sorted(maps.Keys(w.objects)) {
		lines = append(lines, fmt.Sprintf("%q:%s", name, w.objects[name]))
	}
	for name := range w.meanings {
		if !w.used[name] {
			t.Errorf("no output has %s: remove it from testdata/names.txt", name)
		}
	}
	want := `{"$schema":"https://json-schema.org/draft/2020-12/schema","title":"Convoy's output with -o json",
"$comment":"Generated by go test ./cmd/internal/cli/commands -run TestSchema -update. See reference/json.md.","$defs":{
` + strings.Join(lines, ",\n") + "\n}}\n"
	if *update {
		must(t, os.WriteFile(schemaFile, []byte(want), 0o644))
	}
	if got, err := os.ReadFile(schemaFile); strings.ReplaceAll(string(got), "\r", "") != want {
		t.Errorf("%s is out of date (%v): run this test with -update", schemaFile, err)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
