package job

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestValuesInAJobFile(t *testing.T) {
	for text, want := range map[string]string{
		"intensity: 0:4095":               `{"intensity":{"low":0,"high":4095}}`,
		"intensity: -0:1e-3, bands: 8":    `{"bands":[8],"intensity":{"low":0,"high":0.001}}`,
		"intensity: full, bands: [4,3,2]": `{"bands":[4,3,2],"intensity":{"low":0,"high":0,"full":true}}`,
		"intensity: 0:9,1:2,inverted=7":   `{"intensity":{"low":0,"high":0,"per_band":[{"low":0,"high":9},{"low":1,"high":2},{"low":0,"high":0}],"mirror":7}}`,
		"intensity: 0:9,inverted=no":      `{"intensity":{"low":0,"high":9,"as_stored":true}}`,
		"intensity: 0:9,inverted=0":       "want inverted=no",
		"intensity: inverted=no":          "a higher one for white",
		"intensity: 0:1,0:1,0:1,0:1":      "up to three",
		"intensity: 5:5":                  "a higher one for white",
		"intensity: 0:inf":                "a higher one for white",
		"intensity: nan:1":                "a higher one for white",
		"intensity: 0:1e-44":              "a higher one for white",
		"bands: [1,2,3,4]":                "one to three numbers",
		"bands: 0":                        "one to three numbers",
	} {
		f, err := Parse([]byte("model: lenet\ndata:\n  name: digits\n  "+strings.ReplaceAll(text, ", ", "\n  ")), "job.yaml")
		if err == nil {
			f, err = Parse(f.YAML(), "job.yaml")
		}
		if err != nil {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v, want %s", text, err, want)
			}
			continue
		}
		var back Values
		v, _ := f.Data.Layout.Values()
		if got, _ := json.Marshal(v); string(got) != want || json.Unmarshal(got, &back) != nil || back != v || v.Check() != nil {
			t.Errorf("%s: %s, which gives %+v; want %s", text, got, back, want)
		}
	}
}

func TestValuesThatNoJobFileGives(t *testing.T) {
	for _, v := range []Values{{Bands: Bands{0, 2}}, {Bands: Bands{-1}}, {Intensity: Intensity{Low: 1}}, {Intensity: Intensity{High: 1, Full: true}}, {Intensity: Intensity{PerBand: [3]Window{{High: 1}}}}} {
		if v.Check() == nil {
			t.Errorf("%#v is accepted", v)
		}
	}
}
