package reading

import (
	"strings"
	"testing"
)

func TestSimplest(t *testing.T) {
	const letters, stem = `(?:^|/)([^/\d]*\pL)\d[^/]*$`, `([^/0-9]*[0-9]+)[^/]*$`
	for _, c := range []struct{ general, paths, want string }{
		{letters, "ill/A14.jpg|well/B02.jpg", `([A-Z]+)\d`},
		{letters, "cat1.jpg|Dog2.jpg", `([^/_]+)\d[^/]*$`},
		{letters, "ill/A14.jpg|ill/größe2.jpg", letters},
		{`([^/]+?)[-_. ]+\(?\d[^/]*$`, "a/cão (1).png|b/cat (2).png", `([^/_]+)\s`},
		{letters, "1.jpg", letters},
		{stem, "ill/p17_1.png|well/p3_2.png", `([a-z]+\d+)_`},
		{`(?:^|/)(-?[\d.]*\d)[^/]*$`, "3.7_a.jpg|-0.5_b.jpg", `(-?[\d.]+)_`},
	} {
		if got := SimplestPattern(c.general, strings.Split(c.paths, "|")); got != c.want {
			t.Errorf("%s for %s: got %s, want %s", c.general, c.paths, got, c.want)
		}
	}
}
