package job

import (
	"reflect"
	"strings"
	"testing"

	"convoy/internal/jobfacts"
)

var photos900 = Data{Name: "cats", Manifest: strings.Repeat("0", 64), Train: 900, Test: 9, Classes: 2, Channels: 3, Height: 32, Width: 32}

// withFacts returns a job that is resolved with facts that cause no error.
func withFacts(f File, facts Facts) File {
	f, _, err := Resolve(f, facts)
	if err != nil {
		panic(err)
	}
	return f
}

// forData returns a job that is resolved for a data set.
func forData(f File, d Data) File { return withFacts(f, Facts{Data: &d}) }

func resolvedFor(t *testing.T, text string, overrides ...string) File {
	t.Helper()
	f, err := Parse([]byte(text), "job.yaml", overrides...)
	if err != nil {
		t.Fatal(err)
	}
	f = forData(f, photos900)
	if err := f.Recipe(photos900).Check(); err != nil {
		t.Fatal(err)
	}
	return f
}

func TestOrigins(t *testing.T) {
	for _, c := range []struct{ overrides, want string }{
		{"", "model.name=resnet20:typed name=resnet20:model batch=32:data optimizer.momentum=0.9:model seed=1:default"},
		{"model=lenet-relu", "input.normalize=range:model input.low=-2:model"},
		{"optimizer.lr=0.2", "optimizer.lr=0.2:typed optimizer.momentum=0.9:model batch=32:data"},
		{"optimizer=adam", "optimizer.type=adam:typed optimizer.lr=0.001:default schedule.type=cosine:model"},
		{"model=resnet18 model.pretrained=true", "schedule.type=linear:weights optimizer.type=adamw:weights epochs=4:data"},
		{"schedule.warmup_epochs=1", "schedule.type=cosine:model"},
		{"schedule.final_lr=0.001", "schedule.type=cosine:model schedule.final_lr=0.001:typed"},
		{"schedule.final_lr=0.001 model=lenet-relu", "schedule.type=cosine:model schedule.final_lr=0.001:typed"},
		{"schedule.warmup_steps=1 model.weights=w.pt", "schedule.type=linear:weights"},
		{"schedule=constant", "schedule.type=constant:typed"},
	} {
		got := " "
		for _, v := range resolvedFor(t, "model: resnet20\ndata: cats", strings.Fields(c.overrides)...).Values() {
			got += v.Key + "=" + v.Value + ":" + string(v.Origin) + " "
		}
		for want := range strings.FieldsSeq(c.want) {
			if !strings.Contains(got, " "+want+" ") {
				t.Errorf("%q: no %s in%s", c.overrides, want, got)
			}
		}
	}
}

func TestChooseFollowsThePrecedence(t *testing.T) {
	f := resolvedFor(t, "model: resnet20\ndata: cats\nseed: 5\ninput: {normalize: auto}")
	before := f
	d := f.draft(Facts{})
	for _, c := range []struct {
		from    Origin
		setting string
	}{{OriginWeights, "seed=6"}, {OriginData, "input.pad=1"}, {OriginWeights, "input.pad=2"}, {OriginData, "input.pad=3"}, {OriginModel, "input.normalize=dataset"}, {OriginWeights, "input.normalize=unit"}} {
		key, value, _ := strings.Cut(c.setting, "=")
		if err := d.chooseSetting(c.from, key, value); err != nil {
			t.Fatal(err)
		}
	}
	f = forData(d.File, photos900)
	if f.Seed != 5 || f.Input != (Input{Pad: 2, Normalize: NormalizeUnit}) || f.Origin("input.normalize") != OriginWeights || before.Origin("input.pad") != OriginDefault {
		t.Errorf("seed %d and %+v; a copy's pad is from %s", f.Seed, f.Input, before.Origin("input.pad"))
	}
}

func TestSideEffects(t *testing.T) {
	for _, c := range []struct{ lines, override, want string }{
		{"epochs: 9", "seed=2", ""},
		{"", "batch=32", ""},
		{"seed: 2", "batch=128", "because the job sets batch, other defaults change: micro_batches (2 → 8), optimizer.lr (0.071 → 0.14); to keep an old value, add --set KEY=VALUE"},
		{"batch: 32", "optimizer.lr=0.5", ""},
		{"schedule: {warmup_epochs: 1}", "schedule=linear", "overrides also change the job file's schedule.warmup_epochs (1 → 0)"},
		{"local_steps: 2\nouter: {lr: 0.5}", "local_steps=1", "overrides also change the job file's outer.lr (0.5 → none)"},
		{"optimizer: {momentum: 0.5}", "optimizer={clip_norm: 1}", ""},
	} {
		f := resolvedFor(t, "model: resnet20\ndata: cats\n"+c.lines, c.override)
		if got := strings.Join(f.Explain(true).Lines(), "\n"); got != c.want {
			t.Errorf("%q with %s:\n got %s\nwant %s", c.lines, c.override, got, c.want)
		}
	}
}

func TestRecords(t *testing.T) {
	const byHand = "model: lenet\ndata: {dir: pets, window: 0}\nalgorithm: auto\nloss: auto\nworkers: {min: 1, max: 0}\ncheckpoint: {every: 0, keep: 2}\n"
	written := string(resolvedFor(t, byHand).YAML())
	for _, c := range []struct {
		text, override string
		want           bool
	}{
		{byHand, "seed=1", false},
		{"record: true\n" + byHand, "seed=1", true},
		{written, "seed=1", true},
		{written, "workers={min: 2}", true},
		{written, "data.dir=moved", true},
		{written, "data=other", false},
		{written, "record=false", false},
		{"record: false\n" + written, "seed=1", false},
		{strings.Replace(written, "  keep: 2\n", "", 1), "checkpoint.keep=2", false},
	} {
		f := resolvedFor(t, c.text, c.override)
		if f.Recorded() != c.want || strings.Contains(string(f.YAML()), "record") { // older coordinators reject the key
			t.Errorf("with %s, Recorded is %t for\n%s", c.override, f.Recorded(), c.text)
		}
	}
}

// photoFacts are all facts about a job that fine-tunes on a folder of 900 photos.
func photoFacts(typed File) Facts {
	d := photos900
	d.Photos = Reduction{Side: 36}
	set := &OpenedSet{Source: typed.Data, Data: d, FromFiles: true}
	return Facts{
		FindsWeights: true, Published: &jobfacts.Published{Model: "resnet18", Input: []string{"input.resize=32", "input.fit=crop"}},
		Images: set, Splits: set, Symmetry: &jobfacts.Symmetry{Symmetric: true}, Data: &d, Network: &BuiltNetwork{},
	}
}

func typedJob(t *testing.T, overrides string) File {
	t.Helper()
	f, err := ParseOverrides(strings.Fields("data=cifar10 " + overrides)...)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestResolveIsPure(t *testing.T) {
	const overrides = "model.pretrained=true effort=2 batch=16"
	typed := typedJob(t, overrides)
	facts := photoFacts(typed)
	first, firstTrace, err := Resolve(typed, facts)
	second, secondTrace, _ := Resolve(typed, facts)
	if err != nil || !reflect.DeepEqual(first, second) || !reflect.DeepEqual(firstTrace, secondTrace) {
		t.Errorf("two calls differ, with the error %v:\n%s\n%s", err, first.YAML(), second.YAML())
	}
	if !reflect.DeepEqual(typed, typedJob(t, overrides)) || !reflect.DeepEqual(facts, photoFacts(typed)) {
		t.Error("Resolve has changed its arguments")
	}
}

func TestResolveAsksOnlyForFactsThatARuleNeeds(t *testing.T) {
	const always = jobfacts.NeedSetKind | jobfacts.NeedImages | jobfacts.NeedSplits | jobfacts.NeedData | jobfacts.NeedNetwork
	for overrides, want := range map[string]jobfacts.Need{
		"":                            always,
		"effort=1":                    always | jobfacts.NeedSymmetry,
		"effort=1 augment.flip=false": always,
		"plan_for=4":                  always | jobfacts.NeedPlan,
	} {
		typed := typedJob(t, overrides)
		facts, asked := photoFacts(typed), jobfacts.Need(0)
		facts.Published, facts.Pending = nil, ^jobfacts.Need(0)
		for {
			_, trace, err := Resolve(typed, facts)
			if err != nil || trace.Needs == 0 {
				break
			}
			if trace.Needs < asked {
				t.Errorf("%s: fact %b is needed after %b", overrides, trace.Needs, asked)
			}
			asked, facts.Pending = asked|trace.Needs, facts.Pending&^trace.Needs
		}
		if asked != want {
			t.Errorf("%s: the resolver asks for the facts %b, want %b", overrides, asked, want)
		}
	}
}

func TestTraceNamesTheRuleOfEachDefault(t *testing.T) {
	typed := typedJob(t, "model.pretrained=true batch=16")
	facts := photoFacts(typed)
	facts.Images.Source.Dir = "/photos/cats"
	_, trace, err := Resolve(typed, facts)
	if err != nil {
		t.Fatal(err)
	}
	ruleOf := map[string]string{}
	for _, d := range trace.Decisions {
		for _, key := range d.Keys {
			ruleOf[key] = d.Rule
		}
	}
	for key, want := range map[string]string{
		"model.name": "pinned_weights", "input.resize": "published_input", "input.photos": "original_photos",
		"data.dir": "found_images", "optimizer.type": "tuning_optimizer", "stages": "tuning_stages", "batch": "", "seed": "",
	} {
		if ruleOf[key] != want {
			t.Errorf("%s is set by rule %q, want %q", key, ruleOf[key], want)
		}
	}
}

func TestRulesHaveDistinctNamesAndReasons(t *testing.T) {
	seen := map[string]bool{"": true}
	for _, r := range rules {
		if seen[r.name] || r.reason == "" {
			t.Errorf("rule %q needs a name of its own, and a reason", r.name)
		}
		seen[r.name] = true
	}
}

func TestFineTuningDoesNotFlipOneClassIntoAnother(t *testing.T) {
	arrows := jobfacts.MirroredClasses{Pair: []string{"left", "right"}}
	for _, c := range []struct {
		overrides string
		found     jobfacts.MirroredClasses
		flips     bool
		note      string
	}{
		{"", jobfacts.MirroredClasses{}, true, ""},
		{"", arrows, false, `classes "left" and "right"`},
		{"", jobfacts.MirroredClasses{Unread: true}, true, "too large to download"},
		{"augment.flip=true", arrows, true, ""},
	} {
		typed := typedJob(t, "model.pretrained=true "+c.overrides)
		facts := photoFacts(typed)
		facts.MirroredClasses = &c.found
		f, trace, err := Resolve(typed, facts)
		notes := strings.Join(trace.Notices().Lines(), "\n")
		if want := (Augment{Flip: c.flips}); err != nil || f.Augment != want || (notes == "") != (c.note == "") || !strings.Contains(notes, c.note) {
			t.Errorf("%+v: %+v with the notes %q and the error %v", c, f.Augment, notes, err)
		}
		if fold, _, _ := Resolve(f, Facts{Data: facts.Data}); fold.Augment != f.Augment {
			t.Errorf("%+v: without the images, as for a fold, the job gets %+v", c, fold.Augment)
		}
	}
}

func TestAnEffortThatChangesNothingSaysSo(t *testing.T) {
	const frozen, ownKeys = "model.pretrained=true model.freeze=backbone ", "model.pretrained=true epochs=4 augment.resized_crop=0.5 "
	for overrides, want := range map[string]string{
		"effort=1":                       "",
		"effort=4":                       "",
		"model.pretrained=true effort=3": "",
		frozen + "effort=1":              "", // it adds Muon and mirrored views
		frozen + "effort=3":              "effort 3 changes nothing here: the model is the same as with effort 1, because the backbone is frozen",
		ownKeys + "effort=2":             "the same as with effort 1, because the job sets the keys",
		"model=dinov2-small model.pretrained=true augment.flip=false effort=1": "the same as with no effort; `--effort 2` gives another one",
	} {
		typed := typedJob(t, overrides)
		facts := photoFacts(typed)
		if typed.Weights.From == "" {
			facts.Published = nil
		}
		f, _, err := Resolve(typed, facts)
		if got := strings.Join(f.Explain(true).Named("idle_effort").Lines(), ""); err != nil || (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: the note is %q and the error %v, want %q", overrides, got, err, want)
		}
	}
}

func TestAnEffortThatMattersGetsNoSuchNote(t *testing.T) {
	planned := typedJob(t, "model=resnet20 effort=4 plan_for=8")
	plan := photoFacts(planned)
	plan.Published, plan.Plan = nil, []string{"batch=128", "micro_batches=8", "epochs=900"}
	thawed := typedJob(t, "model.pretrained=true model.freeze=backbone effort=3")
	thawed.Weights.Freeze = nil // as a program may
	for name, c := range map[string]struct {
		typed File
		facts Facts
	}{"the plan has the effort's epochs": {planned, plan}, "a program has unfrozen the backbone": {thawed, photoFacts(thawed)}} {
		f, _, err := Resolve(c.typed, c.facts)
		if notes := f.Explain(true).Named("idle_effort"); err != nil || len(notes) > 0 {
			t.Errorf("%s: %q, with the error %v", name, notes.Lines(), err)
		}
	}
}
