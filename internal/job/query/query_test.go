package query

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"convoy/api"
	"convoy/job"
)

var now = time.Date(2026, 3, 10, 1, 0, 0, 0, time.FixedZone("", 2*3600))

func statusWith(t testing.TB, id string, overrides ...string) *api.JobStatus {
	t.Helper()
	f, err := job.Parse([]byte("model: lenet\ndata: digits\n"), "job.yaml", overrides...)
	if err != nil {
		t.Fatal(err)
	}
	return &api.JobStatus{Job: id, JobFile: string(f.YAML()), Tags: f.Labels.Tags, Notes: f.Labels.Notes, Phase: api.Phase_PHASE_FINISHED, SubmittedUnixNanos: now.UnixNano()}
}

// queryOf reads "CONDITIONS/SORT KEYS".
func queryOf(t testing.TB, source string) *Query {
	t.Helper()
	where, sort, _ := strings.Cut(source, "/")
	q, err := Parse(strings.Fields(where), strings.Fields(sort), now)
	if err == nil {
		q, err = Parse(q.Where(), strings.Fields(sort), now.UTC()) // as a leader elsewhere does
	}
	if err != nil {
		t.Fatal(err)
	}
	return q
}

func TestSelect(t *testing.T) {
	a := statusWith(t, "a", "optimizer.lr=0.05", "batch=1024", "tags=keep,x", "seed=9007199254740993")
	b := statusWith(t, "b", "optimizer.lr=1e-5", "batch=64", "optimizer=adam", "tags=keeper", "seed=9007199254740992")
	c := statusWith(t, "c", "optimizer.lr=0.123456789", "batch=128", "notes=Too High")
	a.HasTest, a.TestAccuracy, a.SubmittedUnixNanos = true, 0.9907, now.Add(-72*time.Hour).UnixNano()
	a.TestMeasured = &api.Measured{Metrics: []*api.Metric{{Name: "balanced_accuracy", Value: 0.5}}}
	b.Validation = &api.Scores{Measured: &api.Measured{Metrics: []*api.Metric{{Name: "macro_f1", Value: 0.75}}}}
	b.Phase = api.Phase_PHASE_FAILED
	c.HasTest, c.StartedUnixNanos, c.EndedUnixNanos = true, 1e9, 91e9
	for source, want := range map[string]string{
		"": "abc", "optimizer.lr>=0.05": "ac", "lr>0.05": "c", "lr=0.00001": "b", "lr==0.123456789": "c", "lr<1 batch<=128": "bc",
		"optimizer=sgd": "ac", "label_smoothing=0": "abc", "beta1<1": "b", "model=le*": "abc", "model=le": "", "nesterov=False": "abc",
		"seed=9007199254740993": "a", "batch!=64|128": "a", "phase=failed|queued": "b", "notes~high": "c",
		"tag=keep": "a", "tag!=keep": "bc", "tag=": "c", "tag=*": "ab",
		"accuracy<0.5": "c", "accuracy=99.07%": "a", "accuracy=": "b", "accuracy!=": "ac",
		"test_balanced_accuracy=50%": "a", "macro_f1!=": "", "best_macro_f1!=": "", "/-val_macro_f1": "bac",
		"age>2d": "a", "submitted>=2026-03-10": "bc", "duration<2m": "c",
		"/batch": "bca", "/accuracy": "cab", "/-accuracy": "acb", "/-submitted": "cba", "/optimizer -lr": "bca", "/age": "bca",
	} {
		got := ""
		for _, s := range queryOf(t, source).Select([]*api.JobStatus{a, b, c}) {
			got += s.Job
		}
		if got != want {
			t.Errorf("%s: %q, want %q", source, got, want)
		}
	}
}

func TestResultsAndText(t *testing.T) {
	tested, pooled := statusWith(t, "t", "optimizer=adam", "batch=77"), statusWith(t, "p", "tags=baseline")
	validated, pruned := statusWith(t, "v"), statusWith(t, "s")
	tested.HasTest, tested.TestAccuracy, tested.CrossValidation = true, 0.7, &api.CrossValidation{Folds: 3, Accuracy: 0.99}
	pooled.CrossValidation, pooled.Owner = &api.CrossValidation{Folds: 3, Accuracy: 0.9}, "grace"
	validated.Validation, validated.Recipe = &api.Scores{Accuracy: 0.85}, `{"data": {"test": 0}}`
	pruned.Validation, pruned.Recipe, pruned.Phase = &api.Scores{Accuracy: 0.95}, `{"data": {"test": 10}}`, api.Phase_PHASE_FAILED
	for source, want := range map[string]string{
		"accuracy>80%": "pv", "/-accuracy": "pvts", "test_accuracy>0": "t", "pooled_accuracy>95%": "t",
		"text~LENET": "tpvs", "text~adam": "t", "text~fail": "s", "text~base text~grace": "p", "text=baseline": "p", "text~77": "", "text~false": "",
	} {
		got := ""
		for _, s := range queryOf(t, source).Select([]*api.JobStatus{tested, pooled, validated, pruned}) {
			got += s.Job
		}
		if got != want {
			t.Errorf("%s: %q, want %q", source, got, want)
		}
	}
}

// TestMistakes has conditions that would otherwise choose all jobs or none, unnoticed.
func TestMistakes(t *testing.T) {
	for condition, want := range map[string]string{
		"optimizer.lr": "quotes", "lr=>1": "want a key", "acuracy>0": `mean "accuracy"`, "learning_rate>0": `mean "optimizer.lr"`, "zzz=1": "best_epoch",
		"accuracy<95": "95%", "lr!=0,05": "want a number", "lr!=nan": "want a number", "lr>": "want a value", "notes~": "want a value", "loss<1": "train_loss",
		"phase!=done": "finished", "tag!=a,b": "one tag", "name!=a and batch=1": "own --where", "model>3": "not a number",
		"age>7": "unit", "ended=2026-01-01": "< or >", "ended<1.2.2026": "want a time", strings.Repeat("a", 1001): "too long",
	} {
		if _, err := Parse([]string{condition}, nil, now); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40s: %v, want %q", condition, err, want)
		}
	}
}

func manyRecords(t testing.TB, n int) (records []*api.JobRecord) {
	var kinds []*api.JobStatus
	for i := range 7 {
		kinds = append(kinds, statusWith(t, "j", fmt.Sprintf("optimizer.lr=0.0%d", i+1)))
	}
	for i := range n {
		r := recordOf(kinds[i%7], uint64(i+1))
		r.HasTest, r.TestAccuracy = i%4 > 0, float64(i*37%11)/11
		records = append(records, r)
	}
	return records
}

func TestPagesOutliveDeletions(t *testing.T) {
	for _, source := range []string{"", "/-submitted", "lr>0.03", "/-accuracy", "lr>0.03/lr accuracy -submitted"} {
		records := manyRecords(t, 100)
		want := queryOf(t, source).pageAfter(records, nil, nil, 100).Records
		var got []*api.JobRecord
		for token, first := "", true; first || token != ""; first = false {
			page, err := queryOf(t, source).Page(records, nil, token, 4)
			if err != nil || first && page.Total != len(want) || len(got) > len(want) {
				t.Fatalf("%s: %v after %d jobs; total %d, want %d", source, err, len(got), page.Total, len(want))
			}
			n := min(3, len(page.Records)) // as if no more fitted
			got, token = append(got, page.Records[:n]...), page.TokenAfter(n)
			if len(got)%2 == 0 {
				records = slices.DeleteFunc(records, func(r *api.JobRecord) bool { return r == page.Records[n-1] })
			}
		}
		if len(want) == 0 || !slices.Equal(got, want) {
			t.Errorf("%s: %d jobs in pages differ from %d at once", source, len(got), len(want))
		}
	}
	if _, err := queryOf(t, "/lr").Page(nil, nil, "e30", 1); err == nil {
		t.Error("the token of another query is accepted")
	}
}

// BenchmarkPage chooses the first 50 of 100,000 jobs.
func BenchmarkPage(b *testing.B) {
	records := manyRecords(b, 100_000)
	for _, source := range []string{"/-submitted", "/-accuracy", "job=x*", "lr>=0.05/-accuracy", "priority=0/lr"} {
		b.Run(source, func(b *testing.B) {
			q := queryOf(b, source)
			for b.Loop() {
				q.pageAfter(records, nil, nil, 50)
			}
		})
	}
}

// Scripts use the short names, so a new key must not make one ambiguous.
func TestShortNamesStay(t *testing.T) {
	shared := strings.Fields("best epsilon every flip lr_factor manifest metric name patience shift type weight_decay")
	for _, s := range job.Settings() {
		short := s.Key[strings.LastIndexByte(s.Key, '.')+1:]
		if _, err := Lookup(short); err != nil && !slices.Contains(shared, short) {
			t.Errorf("%s: %v", s.Key, err)
		}
	}
}
