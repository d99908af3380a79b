//go:build long

package layouts

import (
	_ "embed"
	"fmt"
	"slices"
	"strings"
	"testing"

	"convoy/internal/lists"
)

//go:embed testdata/known_faults.txt
var knownFaultsText string

// mendedFault is the kind of fault of a list that has a line too many.
const mendedFault = "a known fault is gone: remove its line from testdata/known_faults.txt"

// knownFaults has the kinds of fault that a layout may still have, by its seed and words.
type knownFaults map[string][]string

// parseKnownFaults reads lines such as "17 real: a plain layout stops".
func parseKnownFaults(text string) (knownFaults, error) {
	known := knownFaults{}
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		var l Layout
		name, kind, _ := strings.Cut(line, ": ")
		_, err := fmt.Sscan(name, &l.Seed, &l.Words)
		if err != nil || name != l.name() || l.Words != Real && l.Words != Nonsense || kind == "" {
			return nil, fmt.Errorf("%q: want a seed, real or nonsense, a colon and a kind of fault", line)
		} else if kind == misread {
			return nil, fmt.Errorf("%q: a misreading must be mended", line)
		}
		known[name] = append(known[name], kind)
	}
	return known, nil
}

// unexpected returns the faults that are not listed, and one for each listed fault that l does not have.
func (known knownFaults) unexpected(l *Layout, faults []Fault) []Fault {
	listed := known[l.name()]
	unexpected := lists.Where(faults, func(f Fault) bool { return !slices.Contains(listed, f.Kind) })
	for _, kind := range listed {
		if !slices.ContainsFunc(faults, func(f Fault) bool { return f.Kind == kind }) {
			unexpected = append(unexpected, Fault{mendedFault, kind})
		}
	}
	return unexpected
}

func TestKnownFaults(t *testing.T) {
	known, err := parseKnownFaults("# a comment\n\n17 real: " + plainStops + "\n")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name        string
		words       Words
		kinds, want []string
	}{
		{"listed", Real, []string{plainStops}, nil},
		{"other words", Nonsense, []string{plainStops}, []string{plainStops}},
		{"a further fault", Real, []string{plainStops, noOffer}, []string{noOffer}},
		{"mended", Real, nil, []string{mendedFault}},
		{"silent", Real, []string{misread}, []string{misread, mendedFault}},
	} {
		faults := known.unexpected(&Layout{Seed: 17, Words: c.words}, lists.Map(c.kinds, func(kind string) Fault { return Fault{Kind: kind} }))
		if got := lists.Map(faults, func(f Fault) string { return f.Kind }); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
	for _, line := range []string{"17 real: " + misread, "17 real", "17: " + noOffer, "17 fake: " + noOffer, "017 real: " + noOffer} {
		if _, err := parseKnownFaults(line); err == nil {
			t.Errorf("%q is accepted", line)
		}
	}
}
