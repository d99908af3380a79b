package inferhttp

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"convoy/infer"
	"convoy/internal/job/card"
	"convoy/internal/numeric/novelty"
)

func TestCalibratedModel(t *testing.T) {
	known, plain, summary := noiseFile(1, 8, 8), servedModel(t, infer.Options{}), new(novelty.Summary)
	e, err := plain.Embed(t.Context(), infer.Bytes([]byte(known)))
	if err != nil || !summary.Add(e.Features) {
		t.Fatal(err)
	}
	m := calibratedModel(t, infer.Options{}, card.Calibration{Temperature: 2, Summary: summary, MaxDistance: 1e-6}, nil)
	h := handlerOf(t, m, Options{})
	for _, file := range []string{known, noiseFile(2, 8, 8)} {
		want := predicted(t, m, file)
		for _, list := range [][]predictionJSON{
			answerOf[[]predictionJSON](t, record(h, posting("/predict", file))),
			answerOf[[]predictionJSON](t, record(h, posting("/predict?function_to_apply=softmax", file))),
			answerOf[explanationJSON](t, record(h, posting("/explain", file))).Predictions,
		} {
			if p := list[0]; p.Score != want.Best().Probability || *p.Unfamiliar != (file != known) || *p.Distance != want.Distance {
				t.Errorf("%+v, want %+v", p, want)
			}
		}
	}
	if d := answerOf[descriptionJSON](t, record(h, httptest.NewRequest(http.MethodGet, "http://localhost/model", nil))); d.Temperature != 2 || d.MaxDistance != 1e-6 {
		t.Errorf("%+v", d)
	}
	if body := record(handlerOf(t, plain, Options{}), posting("/predict", known)).Body.String(); strings.Contains(body, "unfamiliar") || strings.Contains(body, "distance") {
		t.Errorf("a plain model answers %s", body)
	}
}
