package job

import (
	"strings"
	"testing"
)

var photos900 = Data{Name: "cats", Manifest: strings.Repeat("0", 64), Train: 900, Test: 9, Classes: 2, Channels: 3, Height: 32, Width: 32}

func resolvedFor(t *testing.T, text string, overrides ...string) File {
	t.Helper()
	f, err := Parse([]byte(text), "job.yaml", overrides...)
	if err != nil {
		t.Fatal(err)
	}
	f.ApplyDefaults(photos900)
	if err := f.Recipe(photos900).Check(); err != nil {
		t.Fatal(err)
	}
	return f
}

func TestOrigins(t *testing.T) {
	for _, c := range []struct{ overrides, want string }{
		{"", "model.name=resnet20:typed name=resnet20:model batch=32:data optimizer.momentum=0.9:model seed=1:default"},
		{"model=lenet-relu", "input.normalize=range:model input.low=-2:model"},
		{"optimizer.lr=0.2", "optimizer.lr=0.2:typed optimizer.momentum=0:default batch=256:default"},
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
	for _, c := range []struct {
		from    Origin
		setting string
	}{{OriginWeights, "seed=6"}, {OriginData, "input.pad=1"}, {OriginWeights, "input.pad=2"}, {OriginData, "input.pad=3"}, {OriginModel, "input.normalize=dataset"}, {OriginWeights, "input.normalize=unit"}} {
		if err := f.Choose(c.from, c.setting); err != nil {
			t.Fatal(err)
		}
	}
	f.ApplyDefaults(photos900)
	if f.Seed != 5 || f.Input != (Input{Pad: 2, Normalize: NormalizeUnit}) || f.Origin("input.normalize") != OriginWeights || before.Origin("input.pad") != OriginDefault {
		t.Errorf("seed %d and %+v; a copy's pad is from %s", f.Seed, f.Input, before.Origin("input.pad"))
	}
}

func TestSideEffects(t *testing.T) {
	for _, c := range []struct{ lines, override, want string }{
		{"epochs: 9", "seed=2", ""},
		{"", "batch=32", ""},
		{"seed: 2", "batch=128", "because the job sets batch, other defaults change: micro_batches (2 → 8), optimizer.lr (0.071 → 0.14); to keep an old value, add --set KEY=VALUE"},
		{"batch: 32", "optimizer.lr=0.071", "because the job sets optimizer.lr, other defaults change: input.normalize (dataset → auto), micro_batches (2 → 8), optimizer.momentum (0.9 → 0), optimizer.clip_norm (2 → 0), schedule.type (cosine → constant); to keep an old value, add --set KEY=VALUE"},
		{"schedule: {warmup_epochs: 1}", "schedule=linear", "overrides also change the job file's schedule.warmup_epochs (1 → 0)"},
		{"local_steps: 2\nouter: {lr: 0.5}", "local_steps=1", "overrides also change the job file's outer.lr (0.5 → none)"},
		{"optimizer: {momentum: 0.5}", "optimizer={clip_norm: 1}", ""},
	} {
		f := resolvedFor(t, "model: resnet20\ndata: cats\n"+c.lines, c.override)
		if got := strings.Join(f.SideEffects(photos900, nil), "\n"); got != c.want {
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
