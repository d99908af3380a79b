package text

import (
	"strings"
	"testing"

	"convoy/internal/text/layout"
)

func TestAbridged(t *testing.T) {
	for texts, want := range map[string]string{
		"a ääääääääää":                  "a äääääää…",
		"/home/me/cats /home/me/dogs x": "…cats …dogs x",
		"abcdefgh1 abcdefgh2 abcdefgh1": "abcdefg… abcdefg…#2 abcdefg…",
	} {
		if got := strings.Join(layout.Abridged(strings.Fields(texts), 8), " "); got != want {
			t.Errorf("%s: %s, want %s", texts, got, want)
		}
	}
}
