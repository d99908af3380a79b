package job

import (
	"reflect"
	"strings"
	"testing"
)

func parsedWith(t *testing.T, more string, overrides ...string) File {
	t.Helper()
	f, err := Parse([]byte("model: lenet\ndata: digits\n"+more), "job.yaml", overrides...)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// TestSettingsAreThoseOfTheParser fails if a key is written in a form that Setting cannot read.
func TestSettingsAreThoseOfTheParser(t *testing.T) {
	for _, c := range []struct {
		overrides []string
		implied   map[string]string
	}{
		{nil, map[string]string{"optimizer.type": "sgd", "optimizer.beta1": "", "checkpoint.best": "accuracy"}},
		{
			[]string{"optimizer=adam", "optimizer.bias.lr_factor=2", "early_stop={patience: 2, metric: loss}", "data=mine", `data.dir=C:\a: b`, "average.decay=0.5", "priority=-3"},
			map[string]string{"optimizer.beta1": "0.9", "checkpoint.best": "loss"},
		},
		{
			[]string{"model.layers=[{type: flatten}, {type: linear, out: 10}]", "schedule={type: step, milestones: [1, 2]}", "input.resize=8x9", "augment.cutout=2", "wire=bf16"},
			map[string]string{"model.layers": "{type: flatten}, {type: linear, out: 10}", "schedule.milestones": "[1, 2]"},
		},
	} {
		f := forData(parsedWith(t, "", c.overrides...), Data{})
		all := SettingsIn(f.YAML())
		for i, s := range Settings() {
			want, known := c.implied[s.Key]
			if get := lookup(s.Key).get; !known && get != nil {
				want = textOf(get(&f))
			}
			if got := s.In(f.YAML()); got != all[i] || got != want && (known || want != "") {
				t.Errorf("%v: %s is %q and %q, want %q", c.overrides, s.Key, got, all[i], want)
			}
		}
	}
}

func TestLabelsAreReadBackAndChangeNothing(t *testing.T) {
	plain, block := parsedWith(t, ""), parsedWith(t, "tags: b, 2024, b\nnotes: |\n  one\n  two: 2\n")
	if want := (Metadata{[]string{"2024", "b"}, "one\ntwo: 2"}); !reflect.DeepEqual(block.Labels, want) {
		t.Errorf("%q, want %q", block.Labels, want)
	}
	for _, notes := range []string{"true", "a\nepochs: 9\n\t# “b” \\ 'c' 🙂", strings.Repeat(`! & [{ - ? \[`, 100), strings.Repeat(`"`, maxNotes)} {
		f := parsedWith(t, "", "notes="+notes, `tags=[größe, 1.10, "true"]`)
		again, err := Parse(f.YAML(), "job.yaml")
		if err != nil || !reflect.DeepEqual(again.Labels, Metadata{[]string{"1.10", "größe", "true"}, notes}) {
			t.Errorf("%.40q came back as %.40q: %v", notes, again.Labels, err)
		}
		if f.Recipe(Data{}).Hash() != plain.Recipe(Data{}).Hash() || FileDifferences(f, plain) != nil {
			t.Errorf("%.40q changes the job", notes)
		}
	}
	for _, wrong := range []string{"tags=a b", "tags=[[a]]", "tags=" + strings.Repeat("a", maxTagLength+1), "notes=\x1b[2J", "notes=" + strings.Repeat("a", maxNotes+1)} {
		if plain.Set(wrong) == nil {
			t.Errorf("%.40q is accepted", wrong)
		}
	}
}
