package picture

import (
	"bytes"
	"testing"
)

func TestScaling(t *testing.T) {
	panels := []Panel{
		{Title: "images/s", Series: []Series{
			{Name: "1 replicas", Points: []Point{{1, 100}, {2, 180}, {4, 300}}, Low: []float64{90, 170, 280}, High: []float64{110, 190, 310}},
			{Name: "3 replicas", Points: []Point{{1, 95}}},
		}},
		{Title: "speed-up", SpeedUp: true, Series: []Series{{Points: []Point{{1, 0.25}}}}}, // one point spans no axis
	}
	first, err := Scaling(panels, "svg")
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"1 replicas", "3 replicas", "images/s", "workers", "speed-up", ">1/4<"} {
		if !bytes.Contains(first, []byte(text)) {
			t.Errorf("the picture lacks %q", text)
		}
	}
	if again, err := Scaling(panels, "svg"); err != nil || !bytes.Equal(first, again) {
		t.Errorf("the same figures give another picture: %v", err)
	}
	if _, err := Scaling(panels, "gif"); err == nil {
		t.Error("a gif was written")
	}
}
