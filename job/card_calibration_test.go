package job_test

import (
	"strings"
	"testing"

	"convoy/internal/job/card"
	"convoy/internal/numeric/novelty"
	"convoy/job"
)

func calibratedMeta(t *testing.T) map[string]string {
	t.Helper()
	in := job.Input{Height: 8, Width: 8, Fit: job.FitCrop, Normalize: job.NormalizeUnit}
	c := &card.Card{Input: card.Whole(in, []float64{0}, []float64{1}), Outputs: 1, Several: true, Thresholds: []float32{2}}
	c.Calibration = card.Calibration{Temperature: 2, Summary: new(novelty.Summary), MaxDistance: 0.25, Accept: 0.95}
	c.Calibration.Summary.Add([]float32{127, 0})
	meta := map[string]string{}
	if err := c.Write(meta); err != nil {
		t.Fatal(err)
	}
	return meta
}

// Earlier releases ignore the temperature, and compare logit_thresholds with the network's scores.
func TestOnlyProbabilitiesHaveTheTemperature(t *testing.T) {
	if got := calibratedMeta(t)[card.OutputKey]; !strings.Contains(got, `"thresholds":[0.7310585786300049],"logit_thresholds":[2]`) {
		t.Error(got)
	}
}

func TestDamagedCalibration(t *testing.T) {
	for _, c := range [][3]string{
		{`"temperature":2`, `"temperature":0`, "temperature: 0, want 0.03125 to 32"},
		{`"temperature":2`, `"temperature":1e99`, "calibration.temperature has the unexpected value"},
		{`"temperature":2`, `"temperature":NaN`, "calibration is not JSON"},
		{`"temperature":2`, `"temperature":2` + strings.Repeat(" ", novelty.MaxBytes*4/3+4096), "bytes, want at most"},
		{`"cosine"`, `"other"`, `the method is "other"`},
		{`"accept":0.95`, `"accept":95`, "accept is 95"},
		{`0.25`, `-1`, "max_distance is -1"},
		{`"features":2`, `"features":3`, "2 bytes are not 1 to 1024 prototypes of 3 features"},
		{`"prototypes":"f`, `"prototypes":"B`, "the prototypes are damaged"},
	} {
		meta := calibratedMeta(t)
		meta[card.CalibrationKey] = strings.Replace(meta[card.CalibrationKey], c[0], c[1], 1)
		if _, err := card.Read(meta); err == nil || !strings.Contains(err.Error(), c[2]) || !strings.Contains(err.Error(), "model calibrate") {
			t.Errorf("%.40s: %v, want %s", c[1], err, c[2])
		}
	}
}
