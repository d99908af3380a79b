package formats_test

import (
	"encoding/json"
	"math"
	"strings"
	"testing"
	"time"

	"convoy/internal/formats/jsonout"
	"convoy/internal/text/layout"
)

func TestJSONLine(t *testing.T) {
	type inner struct {
		Seconds float64 `json:"step_seconds"`
	}
	v := struct {
		inner
		Numbers []any
		List    []string
		Map     map[string]int
		Absent  []int `json:",omitempty"`
		Pointer *inner
		Time    time.Time
		Raw     json.RawMessage
		Text    map[string]string
	}{
		inner: inner{1.5}, Numbers: []any{math.NaN(), float32(math.Inf(-1)), float32(0.1), uint64(1<<53 + 1)}, Absent: []int{},
		Time: time.Unix(0, 0).In(time.FixedZone("", 3600)), Raw: json.RawMessage(`{"a": 1}`), Text: map[string]string{"b": "<\x1b,", "a": "x y"},
	}
	const want = `{"step_seconds":1.5,"Numbers":[null,null,0.1,9007199254740993],"List":[],"Map":{},"Pointer":null,` +
		`"Time":"1970-01-01T00:00:00Z","Raw":{"a":1},"Text":{"a":"x y","b":"<\u001b,"}}` + "\n"
	var out strings.Builder
	if err := jsonout.Line(layout.Screen{Stream: &out, Width: 40}, v); err != nil || out.String() != want {
		t.Errorf("got %s%v\nwant %s", &out, err, want)
	}
}
