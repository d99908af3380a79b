//go:build long

package main

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A page has the tables of the raw files that exist, and keeps the text around them.
func TestPage(t *testing.T) {
	results, p := folder(t.TempDir()), stepsPart()
	r := row{[]string{"vgg11", "32"}, map[string][]float64{"convoy": {80, 90, 70}, "nchw": {60}, "nhwc": {45, 40, 50}, "bfloat16": {100, 100, 100}}}
	path := filepath.Join(string(results), "speed.md")
	err := errors.Join(os.WriteFile(path, []byte("A note.\n"), 0o644), results.write(p, "vgg11", record{origin{Revision: "abc"}, []row{r}}), results.writePages())
	page, failed := os.ReadFile(path)
	if err := errors.Join(err, failed); err != nil {
		t.Fatal(err)
	}
	// NCHW is faster, but was not measured in all turns, and bfloat16 has a ratio of its own. The
	// compiled step has no column.
	for _, want := range []string{"A note.\n", "| vgg11 | 32 | 80.0 (70.0–90.0) | 60.0 | 45.0 (40.0–50.0) | **1.78 (1.40–2.25)** | 100 (100–100) | **0.80 (0.70–0.90)** |", "at commit abc"} {
		if !strings.Contains(string(page), want) {
			t.Errorf("%q is missing in\n%s", want, page)
		}
	}
	if again, err := results.page(speedPage); again != string(page) {
		t.Errorf("written again it differs (%v):\n%s", err, again)
	}
}

// Each table is followed by its own commit, and by both while it is partly measured again.
func TestPageNamesEachOrigin(t *testing.T) {
	results := folder(t.TempDir())
	err := errors.Join(
		results.write(stepsPart(), "lenet", record{origin{Revision: "old"}, []row{newRow("lenet", 32)}}),
		results.write(stepsPart(), "nin", record{origin{Revision: "newer"}, []row{newRow("nin", 32)}}),
		results.write(twoCoresPart(), "lenet", record{origin{Revision: "new"}, []row{newRow("lenet", 32)}}))
	page, failed := results.page(speedPage)
	if want := regexp.MustCompile(`(?s)begin steps.* commit old .* commit newer .*end steps.*begin two-cores.* commit new .*end two-cores`); !want.MatchString(page) {
		t.Errorf("the page is (%v)\n%s", errors.Join(err, failed), page)
	}
}

func TestChoose(t *testing.T) {
	got, err := choose([]string{"steps:vgg11,lenet", "many-cores"})
	if err != nil || len(got) != 2 || !slices.Equal(got[0].subjects, []string{"vgg11", "lenet"}) || len(got[1].subjects) != 4 {
		t.Errorf("%v, %v", got, err)
	}
	if all, err := choose([]string{everything}); err != nil || len(all) == 0 || slices.ContainsFunc(all, func(p part) bool { return p.page == "" }) {
		t.Errorf("all has a study, or nothing (%v)", err)
	}
	for arg, advice := range map[string]string{"step": "steps, mixed-steps", "steps:lenot": "lenet, alexnet"} {
		if _, err := choose([]string{arg}); err == nil || !strings.Contains(err.Error(), advice) {
			t.Errorf("%s: %v", arg, err)
		}
	}
}

func TestDisturbedMeasurementsAreRepeated(t *testing.T) {
	var m machine
	calls := 0
	if err := m.quietly(func() (float64, error) { calls++; return 1 - 0.3*float64(calls), nil }); calls != 3 || len(m.others) != 1 || err != nil {
		t.Errorf("%d calls, %v, %v", calls, m.others, err)
	}
	busy := func() (float64, error) { calls++; return 1, nil }
	if err := m.quietly(busy); err == nil || calls != 3+attempts {
		t.Errorf("%d calls, %v", calls, err)
	}
	m.disturbed = true
	if err := m.quietly(busy); err != nil {
		t.Error(err)
	}
}

func TestTorchSettings(t *testing.T) {
	for _, c := range []struct {
		implementation, flags string
		want                  bool
	}{
		{"avx512", "avx512f avx512_bf16 clzero", true},
		{"avx512", "avx512f avx512_vnni", false},
		{"avx2", "avx2 avx512_bf16", false},
		{"neon", "asimd i8mm bf16\n", true},
		{"neon", "asimd asimdhp", false},
	} {
		if got := slices.Contains(torchSettings(c.implementation, c.flags), autocast); got != c.want {
			t.Errorf("%+v: autocast %t", c, got)
		}
	}
	r := row{Figures: map[string][]float64{"nchw": {70}, "nhwc": {70}, "compiled": {70, 85}, "bfloat16": {10}}}
	for _, s := range torchSettings("neon", "bf16") {
		if got := s.hopeless(r, 100); got != (s.name == "nchw") || s.hopeless(row{}, 100) {
			t.Errorf("%s: hopeless %t", s.name, got)
		}
	}
}
