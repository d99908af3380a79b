package job

import (
	"cmp"
	"strings"
	"testing"

	"convoy/internal/jobfacts"
	"convoy/internal/lists"
)

func TestInheritTraining(t *testing.T) {
	d := Data{Name: "pets", Train: 100, Test: 10, Classes: 2, Channels: 3, Height: 32, Width: 32}
	parse := func(overrides string) File {
		f, err := ParseOverrides(strings.Fields(overrides)...)
		if err != nil {
			t.Fatal(err)
		}
		f = forData(f, d)
		return f
	}
	const usual = "model=resnet18 input.resize=28 augment.flip=true augment.shift=2 class_weights=balanced model.freeze=backbone"
	const shown = "input.resize augment.flip augment.shift augment.crop class_weights sampling class_shares model.freeze"
	for _, c := range []struct {
		run, own, want, note string
		u                    Update
	}{
		{usual, "", "28 true 2 balanced backbone", "input.resize=28, augment.flip=true, augment.shift=2, class_weights=balanced, model.freeze=[backbone]. Your flags replace these, as in `--set augment.flip=false`.", Update{SameTask: true}},
		{usual, "model=resnet18", "28 true 2 balanced backbone", "", Update{SameTask: true}},
		{usual, "model=resnet34", "", "", Update{SameTask: true}},
		{usual, "", "28", "for another task are not kept: augment.flip=true", Update{}},
		{usual, "", "28 balanced backbone", "", Update{SameTask: true, Scripted: true}},
		{usual, "input.resize=0 augment.flip=false class_weights=none model.freeze=none", "2", "", Update{SameTask: true}},
		{usual, "augment={}", "28 balanced backbone", "", Update{SameTask: true}},
		{usual, "effort=1", "28 balanced backbone", "", Update{SameTask: true}},
		{usual, "augment.crop=3 sampling=balanced", "28 true 3 balanced backbone", "do not suit this job are not kept: augment.shift=2", Update{SameTask: true}},
		{"sampling=weighted class_shares=[1,3]", "", "weighted 1,3", "", Update{SameTask: true, SameClasses: true}},
		{"sampling=weighted class_shares=[1,3]", "", "", "not kept: sampling=weighted", Update{SameTask: true}},
		{"stages=[{freeze:\t[conv1]}]", "", "conv1", "", Update{SameTask: true}},
		{"model=dinov2-small input.resize=28", "", "28", "", Update{SameTask: true}},
	} {
		run, err := ParseOverrides(strings.Split(c.run, " ")...)
		if err != nil {
			t.Fatal(err)
		}
		r, f := run.Recipe(d), parse("model.weights=run "+c.own)
		f, note := updated(t, f, Facts{Run: &r, Update: &c.u, Data: &d})
		var got []string
		for path := range strings.FieldsSeq(shown) {
			if k := lookup(path); k.used(&f) {
				got = append(got, strings.NewReplacer("[", "", "]", "", " ", "").Replace(k.written(&f)))
			}
		}
		if strings.Join(got, " ") != c.want || !strings.Contains(note, c.note) {
			t.Errorf("%s after %s with %+v has %q, want %q; note %q", c.own, c.run, c.u, got, c.want, note)
		}
	}

	record, err := Parse(parse("model=resnet18").YAML(), "job.yaml", "model.weights=run")
	if err != nil || record.FollowsRun(parse(usual).Recipe(d)) || record.ExtendsHeldOut() {
		t.Errorf("a record follows the defaults of an update; %v", err)
	}
}

// updated resolves a job that starts from a run's weights, and returns it with the note on the run's settings.
func updated(t *testing.T, typed File, facts Facts) (File, string) {
	facts.Trainable, facts.Pending = map[string]bool{}, jobfacts.NeedTrainable
	for {
		f, trace, err := Resolve(typed, facts)
		if err != nil {
			t.Fatal(err)
		}
		if trace.Needs == 0 {
			decision := lists.Find(trace.Decisions, func(d jobfacts.Decision) bool { return d.Rule == "run_training" })
			return f, strings.Join(decision.Notices.Lines(), "\n")
		}
		facts.Trainable[trace.InheritedGroup] = cmp.Or(f.Fits(*facts.Data), errorOf(checkInput(f.Input, f.Augment))) == nil
	}
}

func errorOf(_ string, err error) error { return err }

func TestAnotherDataSetDropsSettings(t *testing.T) {
	const file = "model: lenet\ndata: {dir: old, folds: 5, group_pattern: '(p[0-9]+)', skip_broken: true}"
	for overrides, want := range map[string]string{
		"data=new":              "--folds, --skip-broken, --group-pattern again",
		"data=new data.folds=0": "give --skip-broken",
		"data.dir=new":          "",
	} {
		f, err := Parse([]byte(file), "job.yaml", strings.Fields(overrides)...)
		if got := f.droppedWithData().String(); err != nil || !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: %q, %v", overrides, got, err)
		}
	}
}
