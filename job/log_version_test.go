package job

import (
	"maps"
	"os"
	"strconv"
	"strings"
	"testing"

	"convoy/internal/transform"
	"convoy/nn"
)

// vocabulary returns the version of all that a job can use, by the names in testdata/released.txt.
func vocabulary() map[string]uint32 {
	all := map[string]uint32{}
	add := func(name, separator string, v versions, words []string) {
		all[name] = v.first
		for _, word := range words {
			all[name+separator+word] = v.with(word)
		}
	}
	choices := func(kind string) []string {
		if kind == trueOrFalse {
			return nil
		}
		return wordsOf(kind)
	}
	for _, k := range keys {
		add(k.path, "=", k.versions, choices(k.kind))
	}
	for _, k := range stageKeys {
		add("stage:"+k.Name, "=", k.versions, choices(k.Type))
	}
	for _, kind := range nn.Types() {
		var names []string
		for _, a := range nn.NewSpec(kind).Attributes {
			names = append(names, a.Name)
		}
		add("layer:"+kind, ".", layerVersions[kind], names)
	}
	for _, kind := range transform.Types() {
		name, known := "transform:"+kind.Name, transformVersions[kind.Name]
		all[name] = known.first
		for _, p := range kind.Parameters {
			all[name+"."+p.Name] = known.with(p.Name)
			for _, choice := range p.Choices {
				all[name+"."+p.Name+"="+choice] = known.withChoice(p.Name, choice)
			}
		}
	}
	for name, version := range derivedVersions {
		all["recipe:"+name] = version
	}
	return all
}

// released returns the version in which each name was released, and the last such version.
func released(t *testing.T) (versions map[string]uint32, last uint32) {
	text, err := os.ReadFile("testdata/released.txt")
	if err != nil {
		t.Fatal(err)
	}
	versions = map[string]uint32{}
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(line, "#")
		if number, ok := strings.CutPrefix(line, "version "); ok {
			n, err := strconv.ParseUint(strings.TrimSpace(number), 10, 32)
			if err != nil {
				t.Fatal(err)
			}
			last = uint32(n)
			continue
		}
		for name := range strings.FieldsSeq(line) {
			versions[name] = last
		}
	}
	return versions, last
}

func TestReleasedVersionsLearnNothingNew(t *testing.T) {
	pinned, last := released(t)
	all := vocabulary()
	for name, version := range all {
		switch want, ok := pinned[name]; {
		case ok && version != want:
			t.Errorf("%s has the log version %d, but was released with %d", name, version, want)
		case !ok && version != last+1:
			t.Errorf("%s is new, but has the log version %d: give a key .since(%[3]d), a value .adds(%[3]d, VALUE), a layer or its attribute %[3]d in layerVersions, "+
				"and an augmentation step, its parameter or its PARAMETER=CHOICE %[3]d in transformVersions", name, version, last+1)
		case version > NewestLogVersion():
			t.Errorf("%s has the log version %d, which no cluster reaches", name, version)
		}
	}
	for name := range pinned {
		if _, ok := all[name]; !ok {
			t.Errorf("%s was released, but is gone", name)
		}
	}
}

func TestTheSetsOfScriptsHoldAJobBack(t *testing.T) {
	f, drawn, all := mustParse(t, plainJob), sound().Data, sound().Data
	drawn.Draws, all.TrainAll = 2, true
	for _, d := range []Data{drawn, all} {
		if got := LogVersion(f.Recipe(d).Canonical(), f.YAML()); got != 10 {
			t.Errorf("a job on %+v waits for version %d, want 10", d, got)
		}
	}
}

// The released keys of a job file hold back no job, so this test lends one of them a later version.
func TestALaterKeyOutsideTheRecipeHoldsAJobBack(t *testing.T) {
	k := lookup("priority")
	defer func(was versions) { k.versions = was }(k.versions)
	k.first = lastUngatedFile + 1
	for override, want := range map[string]uint32{"priority=0": 1, "priority=3": k.first, "data.exclude=masks": 1} {
		f := mustParse(t, plainJob, override)
		if got := LogVersion(f.Recipe(sound().Data).Canonical(), f.YAML()); got != want {
			t.Errorf("%s waits for version %d, want %d", override, got, want)
		}
	}
}

// All released augmentation steps have the version of their key, so this test lends some a later version.
func TestALaterAugmentationStepHoldsAJobBack(t *testing.T) {
	const released = 9
	later := NewestLogVersion() + 1
	defer func(was map[string]versions) { transformVersions = was }(transformVersions)
	transformVersions = maps.Clone(transformVersions)
	transformVersions["invert"] = versions{first: later}
	transformVersions["rotation"] = versions{released, map[string]uint32{"center": later, "fill": later, "padding_mode=edge": later}}
	if got := NewestLogVersion(); got != later {
		t.Errorf("the newest version is %d, want %d", got, later)
	}
	for steps, want := range map[string]uint32{
		"none":                    1,
		"[{type: vertical_flip}]": released,
		"[{type: vertical_flip}, {type: invert}]":                           later,
		"[{type: apply, steps: [{type: choice, steps: [{type: invert}]}]}]": later,
		"[{type: rotation, degrees: 5}]":                                    released,
		"[{type: rotation, degrees: 5, center: [1, 2]}]":                    later,
		"[{type: rotation, degrees: 5, fill: 0}]":                           released, // the default
		"[{type: rotation, degrees: 5, padding_mode: reflect}]":             released,
		"[{type: rotation, degrees: 5, padding_mode: edge}]":                later,
		"[{type: affine, padding_mode: edge}]":                              released,
	} {
		f := mustParse(t, plainJob, transform.Key+"="+steps)
		if got := LogVersion(f.Recipe(sound().Data).Canonical(), f.YAML()); got != want {
			t.Errorf("%s waits for version %d, want %d", steps, got, want)
		}
	}
}
