package job

import (
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"convoy/internal/transform"
	"convoy/nn"
)

// derivedFields are the fields of Recipe that no key sets.
var derivedFields = []string{
	"Data.Manifest", "Data.Train", "Data.Test", "Data.Classes", "Data.Channels", "Data.Height", "Data.Width", "ArithmeticVersion",
	"Factors", "Data.Val", "Data.Photos.Side", "Data.Target", "Data.Unlabelled", "Data.LabelledManifest", "Data.Values.Bands",
	"Data.Values.Intensity.Low", "Data.Values.Intensity.High", "Data.Values.Intensity.Full", "Data.Values.Intensity.PerBand",
	"Data.Values.Intensity.Mirror", "Data.Values.Intensity.AsStored", "Data.Exact", "Data.Draws", "Data.TrainAll",
}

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
	for _, name := range derivedFields {
		all["recipe:"+name] = derivedVersions[name]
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
		case ok && version != 0:
			t.Errorf("%s has the log version %d, but needs none: the previous release has known it since version %d", name, version, want)
		case !ok && version != last+1:
			t.Errorf("%s is new, but has the log version %d: give a key .since(%[3]d), a value .adds(%[3]d, VALUE), a layer or its attribute %[3]d in layerVersions, "+
				"an augmentation step, its parameter or its PARAMETER=CHOICE %[3]d in transformVersions, and a field of the recipe %[3]d in derivedVersions", name, version, last+1)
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

// madeUp is a version of the log that the tests lend to released names.
const madeUp = 11

func TestANewNameHoldsAJobBack(t *testing.T) {
	priority, schedule := lookup("priority"), lookup("schedule.type")
	freeze := &stageKeys[slices.IndexFunc(stageKeys, func(k stageKey) bool { return k.Name == "freeze" })]
	defer func(a, b key, c versions, layers map[string]versions, derived map[string]uint32) {
		*priority, *schedule, freeze.versions, layerVersions, derivedVersions = a, b, c, layers, derived
	}(*priority, *schedule, freeze.versions, layerVersions, derivedVersions)
	*priority, *schedule, freeze.first = priority.since(madeUp), schedule.adds(madeUp, ScheduleLinear), madeUp
	layerVersions = map[string]versions{"gelu": {first: madeUp}, "conv": {later: map[string]uint32{"dilation": madeUp}}}
	derivedVersions = map[string]uint32{"Data.Draws": madeUp}
	if got := NewestLogVersion(); got < madeUp {
		t.Errorf("the newest version is %d, want %d", got, madeUp)
	}
	for override, want := range map[string]uint32{
		"priority=0": 0, "priority=3": madeUp, "data.exclude=masks": 0, // outside the recipe
		"schedule.type=cosine": 0, "schedule.type=linear": madeUp,
		"stages=[{epochs: 1}, {}]": 0, "stages=[{epochs: 1, freeze: [backbone]}, {}]": madeUp,
	} {
		f := mustParse(t, plainJob, override)
		if got := LogVersion(f.Recipe(sound().Data).Canonical(), f.YAML()); got != want {
			t.Errorf("%s waits for version %d, want %d", override, got, want)
		}
	}
	for layer, want := range map[string]uint32{
		"conv, out: 2, kernel: 3": 0, "conv, out: 2, kernel: 3, dilation: 2": madeUp, "gelu": madeUp, "block, layers: [{type: gelu}]": madeUp,
	} {
		f := mustParse(t, jobWithLayer(layer))
		if got := LogVersion(f.Recipe(sound().Data).Canonical(), nil); got != want {
			t.Errorf("the layer %s waits for version %d, want %d", layer, got, want)
		}
	}
	f, drawn := mustParse(t, plainJob), sound().Data
	drawn.Draws = 2
	if got := LogVersion(f.Recipe(drawn).Canonical(), f.YAML()); got != madeUp {
		t.Errorf("a job on %+v waits for version %d, want %d", drawn, got, madeUp)
	}
}

func TestALaterAugmentationStepHoldsAJobBack(t *testing.T) {
	const released = 0
	later := max(madeUp, NewestLogVersion())
	defer func(was map[string]versions) { transformVersions = was }(transformVersions)
	transformVersions = maps.Clone(transformVersions)
	transformVersions["invert"] = versions{first: later}
	transformVersions["rotation"] = versions{released, map[string]uint32{"center": later, "fill": later, "padding_mode=edge": later}}
	if got := NewestLogVersion(); got != later {
		t.Errorf("the newest version is %d, want %d", got, later)
	}
	for steps, want := range map[string]uint32{
		"none":                    released,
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
