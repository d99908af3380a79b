package client_test

import (
	"testing"

	"convoy/api"
	"convoy/internal/apitext"
)

func TestFigures(t *testing.T) {
	scores := func(accuracy float64, metrics ...*api.Metric) *api.Scores {
		return &api.Scores{Accuracy: accuracy, Measured: &api.Measured{Metrics: metrics}}
	}
	balanced, macro := &api.Metric{Name: "balanced_accuracy", Value: 0.5}, &api.Metric{Name: "macro_f1", Value: 0.25}
	several := scores(0.1, &api.Metric{Name: "mean_average_precision", Value: 0.75}, &api.Metric{Name: "micro_f1", Value: 0.5}, macro)
	for _, c := range []struct {
		of             *api.Scores
		deciding, want string
	}{
		{nil, "accuracy", ""},
		{&api.Scores{Accuracy: 0.5}, "macro_f1", "accuracy 50.00 %"},
		{scores(0.505, balanced, macro), "loss", "accuracy 50.50 %"},
		{scores(0.95, balanced, macro), "", "accuracy 95.00 %, balanced accuracy 50.00 %"},
		{scores(0.5, balanced, macro), "macro_f1", "accuracy 50.00 %, macro F1 25.00 %"},
		{several, "", "mAP 75.00 %, micro F1 50.00 %, macro F1 25.00 %"},
	} {
		if got := apitext.Listed(apitext.Figures(c.of, c.deciding), ", "); got != c.want {
			t.Errorf("%v by %q: %q, want %q", c.of, c.deciding, got, c.want)
		}
	}
}
