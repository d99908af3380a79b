package inferhttp

import (
	"net/http"
	"net/http/httptest"
	"runtime"
	"sync"
	"testing"
	"weak"

	"convoy/infer"
	"convoy/internal/job/card"
	"convoy/internal/modelfile"
	"convoy/job"
	"convoy/nn"
)

// otherModel differs from servedModel in its input, its classes and its kind of labels.
func otherModel(t *testing.T) *infer.Model {
	t.Helper()
	net, err := nn.Build(nn.Chain{nn.GlobalAvgPool{}, nn.Linear{Out: 2}}, nn.Shape{C: 1, H: 5, W: 5}, nn.Options{})
	if err != nil {
		t.Fatal(err)
	}
	in := card.Whole(job.Input{Height: 5, Width: 5, Fit: job.FitCrop, Normalize: job.NormalizeUnit}, []float64{0}, []float64{1})
	in.Channels = 1
	m, err := infer.New(modelfile.Model{Net: net, Params: []float32{1, 2, 3, 4}, Card: &card.Card{Input: in, Outputs: 2, Several: true}}, infer.Options{Threads: 2})
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestReplaceDuringARequest(t *testing.T) {
	ask := func(h *Handler) string { return record(h, posting("/predict", noiseFile(1, 9, 9))).Body.String() }
	first, second := servedModel(t, infer.Options{Threads: 2}), otherModel(t)
	before, after := ask(handlerOf(t, first, Options{})), ask(handlerOf(t, second, Options{}))
	prepared, resume := make(chan struct{}), make(chan struct{})
	h := handlerOf(t, first, Options{Name: "pets", OnBatch: func(int) {
		select {
		case <-prepared:
		default:
			close(prepared)
			<-resume
		}
	}})
	old := weak.Make(first)
	var running sync.WaitGroup
	running.Go(func() {
		if got := ask(h); got != before {
			t.Errorf("the open request got %s, want %s", got, before)
		}
	})
	<-prepared
	running.Go(func() { h.Replace(second) })
	for !h.describe().MultiLabel {
		runtime.Gosched()
	}
	if got := ask(h); got != after {
		t.Errorf("the next request got %s, want %s", got, after)
	}
	close(resume)
	running.Wait()
	for tries := 0; tries < 100 && old.Value() != nil; tries++ {
		runtime.GC()
	}
	if old.Value() != nil {
		t.Error("the previous model stays in memory")
	}
	w := record(h, httptest.NewRequest(http.MethodGet, "/model", nil))
	if d := answerOf[descriptionJSON](t, w); d.Name != "pets" || len(d.Classes) != 2 || w.Header().Get("X-Content-Type-Options") != "nosniff" {
		t.Errorf("%+v with %v", d, w.Header())
	}
}
