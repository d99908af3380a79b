package job_test

import (
	"slices"
	"strings"
	"testing"

	"convoy/internal/job/card"
	"convoy/internal/numeric/novelty"
	"convoy/internal/target"
	"convoy/job"
)

// regressionMeta returns the metadata of a model with one numeric target, after a change to its card.
func regressionMeta(t *testing.T, change func(*card.Card)) map[string]string {
	t.Helper()
	in := job.Input{Height: 8, Width: 8, Fit: job.FitCrop, Normalize: job.NormalizeUnit}
	c := &card.Card{Input: card.Whole(in, []float64{0}, []float64{1}), Outputs: 1, Scales: []target.Scale{{Mean: 44, Std: 40}}}
	change(c)
	meta := map[string]string{}
	if err := c.Write(meta); err != nil {
		t.Fatal(err)
	}
	return meta
}

func TestACardRecordsRangesOnlyIfItHasThem(t *testing.T) {
	if got := regressionMeta(t, func(*card.Card) {})[card.OutputKey]; strings.Contains(got, "ranges") {
		t.Errorf("the text of a checkpoint's card has changed: %s", got)
	}
	ranges := []target.Range{{1, 375}}
	meta := regressionMeta(t, func(c *card.Card) { c.Ranges = ranges })
	if c, err := card.Read(meta); err != nil || !slices.Equal(c.Ranges, ranges) {
		t.Fatal(c, err)
	}
	written := meta[card.OutputKey]
	for damaged, want := range map[string]string{"[]": "0 ranges for 1", "[[1,2],[3,4]]": "2 ranges for 1", "[[375,1]]": "lower end first"} {
		meta[card.OutputKey] = strings.Replace(written, "[[1,375]]", damaged, 1)
		if _, err := card.Read(meta); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", damaged, err, want)
		}
	}
}

// Earlier releases refuse a calibration without a temperature.
func TestARegressionHasATemperatureOnlyInItsFile(t *testing.T) {
	meta := regressionMeta(t, func(c *card.Card) {
		c.Calibration = card.Calibration{Summary: new(novelty.Summary), MaxDistance: 0.25, Accept: 0.95}
		c.Calibration.Summary.Add([]float32{127, 0})
	})
	c, err := card.Read(meta)
	if err != nil || c.Calibration.Temperature != 0 || c.Calibration.IsZero() || !strings.HasPrefix(meta[card.CalibrationKey], `{"temperature":1,`) {
		t.Error(c, err, meta)
	}
}
