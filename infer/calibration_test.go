package infer

import (
	"math"
	"slices"
	"strings"
	"testing"

	"convoy/internal/job/card"
	"convoy/internal/numeric/novelty"
)

func TestCalibratedAnswers(t *testing.T) {
	plain, summary := patternsModel(Options{}), new(novelty.Summary)
	summary.Add(got(plain.Embed(t.Context(), File(patternImages[0]))).Features)
	m := changedModel(Options{}, func(c *card.Card) {
		c.Calibration = card.Calibration{Temperature: 4, Summary: summary, MaxDistance: 0.001}
	})
	var sources []Source
	var inputs []*Input
	for _, path := range patternImages {
		sources, inputs = append(sources, File(path)), append(inputs, got(m.Prepare(t.Context(), File(path))))
	}
	batch, i := got(m.Score(t.Context(), inputs...)), 0
	for streamed, err := range m.PredictAll(t.Context(), slices.Values(sources)) {
		was := got(plain.PredictFile(t.Context(), patternImages[i]))
		distance := summary.Distance(got(plain.Embed(t.Context(), sources[i])).Features)
		for _, a := range []Answer{got(streamed, err), batch[i], got(m.PredictFile(t.Context(), patternImages[i])), got(m.Explain(t.Context(), inputs[i], Best)).Answer} {
			if !slices.Equal(a.Scores, was.Scores) || a.Distance != distance || a.Unfamiliar != (i > 0) {
				t.Errorf("%+v, want the scores %v and the distance %v", a, was.Scores, distance)
			}
			if p := a.Probabilities(); math.Abs(4*math.Log(p[0]/p[1])-float64(was.Scores[0]-was.Scores[1])) > 1e-4 {
				t.Errorf("probabilities %v for the scores %v", p, a.Scores)
			}
		}
		i++
	}
}

func TestSummaryOfAnotherNetwork(t *testing.T) {
	file := patternsModel(Options{}).file
	file.Card.Calibration.Summary = &novelty.Summary{Features: 3}
	if _, err := New(file, Options{}); err == nil || !strings.Contains(err.Error(), "calibration is for 3 features") {
		t.Error(err)
	}
}
