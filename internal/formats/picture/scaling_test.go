package picture

import (
	"bytes"
	"testing"
)

func TestScaling(t *testing.T) {
	panels := []Panel{
		{Title: "images/s", Series: []Series{
			{Name: "1 coordinator", Points: []Point{{1, 100}, {2, 180}, {13, 300}}, Low: []float64{90, 170, 280}, High: []float64{110, 190, 310}},
			{Name: "3 coordinators", Points: []Point{{1, 95}}},
		}},
		{Title: "speed-up", Ideal: Proportional, Series: []Series{{Points: []Point{{1, 0.25}, {16, 2}}}}},
		{Title: "efficiency", Ideal: Complete, Series: []Series{{Points: []Point{{1, 25}}}}}, // one point spans no axis
	}
	picture := Scaling{Title: "Scaling of nin", Lines: []string{"Use two."}, Panels: panels}
	first, err := picture.Encode("svg")
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"1 coordinator", "3 coordinators", "images/s", "workers", "speed-up", ">1/4<", ">13<", "Scaling of nin", "Use two.", ">ideal: "} {
		if !bytes.Contains(first, []byte(text)) {
			t.Errorf("the picture lacks %q", text)
		}
	}
	if again, err := picture.Encode("svg"); err != nil || !bytes.Equal(first, again) {
		t.Errorf("the same figures give another picture: %v", err)
	}
	if _, err := picture.Encode("gif"); err == nil {
		t.Error("a gif was written")
	}
}
