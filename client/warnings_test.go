package client

import (
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"convoy/api"
	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/data/setfacts"
	"convoy/internal/job/reading"
	"convoy/internal/notice"
	"convoy/job"
)

func TestLongWarningsAreShortened(t *testing.T) {
	excluding := func(patterns string) reading.Choice {
		return reading.Choice{Meaning: "so", Add: reading.Reading{Layout: job.Layout{Exclude: patterns}}}
	}
	long := strings.Repeat("猫", api.MaxDataWarningBytes)
	facts, lines := setfacts.WithCautions(nil, &data.Set{Warnings: []core.Warning{
		{Finding: "pairs", Choices: []reading.Choice{{Meaning: "all is well", Assumed: true}, excluding("a"), excluding(long)}}, {Finding: long}, {Finding: "\xff" + long},
	}}, notice.List{notice.Notef("light", "stays here"), notice.Gravef("lost", "lost").Advise("find it")})
	all := strings.Join(lines, "\n")
	if len(lines) != 4 || len(all) > api.MaxDataWarningBytes || !utf8.ValidString(all) || !slices.Contains(lines, "pairs. If so, train again with `--exclude a`; data check shows 1 more choice") {
		t.Errorf("%d bytes: %.80q", len(all), lines)
	}
	if sent := facts.Cautions[3]; sent.Name != "lost" || sent.Weight != "grave" || sent.Remedy != "find it" || lines[3] != "lost: find it" {
		t.Errorf("sent %v, and the line %q", sent, lines[3])
	}
}
