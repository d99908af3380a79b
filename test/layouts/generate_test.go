//go:build long

package layouts

import (
	"slices"
	"strings"
	"testing"
)

func TestSeedsAreReproducible(t *testing.T) {
	for seed := range 30 {
		if first, second := Generate(seed, Nonsense), Generate(seed, Nonsense); first.Sum() != second.Sum() {
			t.Errorf("seed %d gives different files", seed)
		}
	}
}

func TestEachExampleHasItsOwnFile(t *testing.T) {
	for seed := range 200 {
		l := Generate(seed, Real)
		for i, e := range l.examples {
			if !slices.Contains(l.harmless, "tar shards") && !slices.Equal(l.files[e.path], picture(i)) {
				t.Fatalf("%s is missing or overwritten in %s", e.path, l)
			}
		}
	}
}

// TestNonsenseKeepsOnlyDocumentedWords looks at paths, classes and the headings of tables.
func TestNonsenseKeepsOnlyDocumentedWords(t *testing.T) {
	words := func(l *Layout) map[string]bool {
		text, found := strings.Join(l.classes, " "), map[string]bool{}
		for name, content := range l.files {
			if text += " " + name; strings.HasSuffix(name, ".csv") {
				heading, _, _ := strings.Cut(string(content), "\n")
				text += " " + heading
			}
		}
		for _, word := range token.FindAllStringSubmatch(text, -1) {
			if syntax := word[1] != ""; !syntax && len([]rune(word[0])) > 3 { // short ones may be alike by chance
				found[word[0]] = true
			}
		}
		return found
	}
	for seed := range 80 {
		worded, nonsense := Generate(seed, Real), Generate(seed, Nonsense)
		if !slices.Equal(worded.hard, nonsense.hard) || len(worded.files) != len(nonsense.files) {
			t.Fatalf("the structures differ:\n%s\n%s", worded, nonsense)
		}
		kept := words(nonsense)
		for word := range words(worded) {
			if kept[word] != isDocumented(word) {
				t.Fatalf("%q is kept: %t, in %s", word, kept[word], nonsense)
			}
		}
	}
}
