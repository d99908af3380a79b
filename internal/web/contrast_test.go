package web

import (
	"encoding/hex"
	"math"
	"regexp"
	"testing"
)

// luminance is the relative luminance of WCAG 2.
func luminance(t *testing.T, colour string) (sum float64) {
	channels, err := hex.DecodeString(colour)
	if err != nil || len(channels) != 3 {
		t.Fatalf("colour %q: %v", colour, err)
	}
	for i, weight := range []float64{0.2126, 0.7152, 0.0722} {
		if c := float64(channels[i]) / 255; c <= 0.04045 {
			sum += weight * c / 12.92
		} else {
			sum += weight * math.Pow((c+0.055)/1.055, 2.4)
		}
	}
	return sum
}

// Level AA asks for a contrast of 4.5 for text, and 3 for lines and the edges of controls.
func TestContrast(t *testing.T) {
	definitions := regexp.MustCompile(`(\w+)(?: \{ color)?: light-dark\(#(\w+), #(\w+)\)`).FindAllStringSubmatch(style().content, -1)
	graphics := regexp.MustCompile(`edge|send|run\d`)
	for scheme, schemeName := range []string{"light", "dark"} {
		colours := map[string]string{}
		for _, d := range definitions {
			colours[d[1]] = d[2+scheme]
		}
		for _, behind := range []string{"page", "card"} {
			back := luminance(t, colours[behind]) + 0.05
			for name, colour := range colours {
				front, least := luminance(t, colour)+0.05, 4.5
				if graphics.MatchString(name) {
					least = 3
				}
				if got := max(front/back, back/front); got < least && name != "page" && name != "card" && name != "hair" {
					t.Errorf("%s: %s on %s has a contrast of %.2f, want %g", schemeName, name, behind, got, least)
				}
			}
		}
	}
}
