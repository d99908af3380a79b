package layout

import (
	"fmt"
	"strings"
)

// Abridged shortens long texts to about width columns. It drops the words that all long
// ones begin with, and then their ends. Texts that differ get a number if they would look alike.
func Abridged(texts []string, width int) []string {
	var first, common string
	for _, t := range texts {
		if Width(t) <= width {
			continue
		}
		if first == "" {
			first, common = t, t
		}
		for !strings.HasPrefix(t, common) {
			common = common[:len(common)-1]
		}
	}
	start := 0
	if common != first {
		start = strings.LastIndexAny(common, `,/\`) + 1
	}
	list, done, alike := make([]string, len(texts)), map[string]string{}, map[string]int{}
	for i, t := range texts {
		list[i] = t
		if Width(t) <= width {
			continue
		}
		if done[t] == "" {
			short := excerpt(t, start, width)
			if alike[short]++; alike[short] > 1 {
				short = fmt.Sprintf("%s#%d", short, alike[short])
			}
			done[t] = short
		}
		list[i] = done[t]
	}
	return list
}

// excerpt returns at most width columns of a text, from a byte on.
func excerpt(text string, start, width int) string {
	if start > 0 {
		text = "…" + text[start:]
	}
	if Width(text) > width {
		return Cut(text, width-1) + "…"
	}
	return text
}
