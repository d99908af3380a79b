package commands

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"convoy/cmd/internal/cli/inputs"
	"convoy/internal/test/hubtest"
	"convoy/internal/test/skip"
	"convoy/internal/zoo"
	"convoy/job"
)

// A change is another value for a key. with has the settings without which it is invalid, separated by "; ".
type change struct{ value, with string }

// changes has the keys for which otherValues cannot derive a valid value from the key's type.
var changes = map[string]change{
	"augment.transforms": {value: "[{type: vertical_flip}]"},

	"criterion.focal_alpha": {"[2]", "criterion.reduction=mean; focal_gamma=2"},

	"schedule.metric":         {with: "schedule.type=plateau"},
	"schedule.factor":         {with: "schedule.type=plateau"},
	"schedule.patience":       {"2", "schedule.type=plateau"},
	"schedule.threshold":      {with: "schedule.type=plateau"},
	"schedule.threshold_mode": {with: "schedule.type=plateau"},
	"schedule.cooldown":       {with: "schedule.type=plateau"},
	"schedule.min_lr":         {"0.00001", "schedule.type=plateau"},
	"schedule.epsilon":        {with: "schedule.type=plateau"},

	"name":                 {value: "other"},
	"model.name":           {value: "lenet"},
	"model.layers":         {value: "[{type: flatten}, {type: linear, out: 10}]"},
	"model.freeze":         {value: "backbone"},
	"model.weights":        {value: "net"},
	"data.name":            {value: "other"},
	"data.dir":             {value: "./set/"},
	"data.validation":      {value: "0.5"},
	"input.resize":         {value: "40"},
	"input.low":            {"-1", "input={normalize: range, high: 1}"},
	"input.high":           {"2", "input={normalize: range, low: -1}"},
	"input.mean":           {"0.25", "input={normalize: custom, std: 1}"},
	"input.std":            {"0.5", "input={normalize: custom, std: 1}"},
	"input.filter":         {with: "input.fit=crop"},
	"input.crop_pct":       {with: "input.fit=crop"},
	"input.crop_rounding":  {with: "input.fit=crop"},
	"class_weights":        {value: "balanced"},
	"class_shares":         {"[1, 3]", "sampling=weighted"},
	"evaluation.views":     {with: "evaluation.flip=true"},
	"early_stop.min_delta": {with: "early_stop.patience=2"},
	"early_stop.metric":    {with: "early_stop.patience=2"},
	"optimizer.beta1":      {with: "optimizer.type=adam"},
	"optimizer.beta2":      {with: "optimizer.type=adam"},
	"optimizer.epsilon":    {with: "optimizer.type=adam"},
	"optimizer.iterations": {with: "optimizer.type=muon"},
	"optimizer.block_rows": {with: "optimizer.type=muon"},
	"optimizer.dampening":  {with: "optimizer={type: sgd, momentum: 0.9}"},
	"optimizer.amsgrad":    {with: "optimizer.type=adam"},
	"optimizer.centered":   {with: "optimizer={type: rmsprop, lr: 0.01}"},
	"average.ramp":         {with: "average.decay=0.9"},
	"average.lookahead":    {with: "average.decay=0.9"},
	"average.every":        {with: "average.decay=0.9"},
	"schedule.milestones":  {"[2]", "schedule={type: step, milestones: [1]}"},
	"schedule.every":       {with: "schedule={type: step, every: 1}"},
	"schedule.gamma":       {with: "schedule={type: step, every: 1}"},
	"schedule.warmup_from": {with: "schedule.warmup_steps=1"},
	"stages":               {value: "[{lr_factor: 0.5}]"},
	"outer.lr":             {with: "local_steps=2"},
	"outer.momentum":       {with: "local_steps=2"},
	"wire.unit":            {with: "wire.format=bf16"},
	"tags":                 {value: "one"},
	"notes":                {value: "a note"},
	"teacher.from":         {value: "scratch"},
	"teacher.temperature":  {"3", "teacher=scratch"},

	"model.update_statistics": {"backbone", "model.freeze=backbone"},
	"criterion.weight":        {"2", "criterion.reduction=mean"},
	"criterion.softmax":       {"true", "criterion.reduction=mean"},
	"data.outputs":            {value: "20"},
}

// unchangeable matches the keys that have no other valid value for the test's job: they need a
// table of labels, other images, another network or several state dicts, or a program writes them.
var unchangeable = regexp.MustCompile(`^(data\.(labels|\w+_(column|pattern|from)|label_(separator|spelling)|blank|uncertain|unlabelled(_dir)?|encoding|test_split|intensity|bands|sheet)|positive|decision\.sensitivity|criterion\.(pos_weight|delta)|augment\.saturation|model\.(auxiliary|weights_key|loaded\..*)|parameter_groups|schedule\.(start\..*|\w*curve|points_per_epoch)|teacher\.loaded\..*)$`)

// adamOnly matches the keys that have no value with SGD.
var adamOnly = regexp.MustCompile(`^optimizer\.(beta.|epsilon)$`)

// otherValues returns values to try for a key.
func otherValues(k job.Key) []string {
	switch {
	case changes[k.Name].value != "":
		return []string{changes[k.Name].value}
	case strings.HasPrefix(k.Type, "number"):
		return []string{"0.5"}
	case strings.HasPrefix(k.Type, "whole number"), strings.HasPrefix(k.Type, "power of two"):
		return []string{"2", "4"}
	}
	return strings.Fields(strings.NewReplacer(",", "", " or ", " ").Replace(k.Type))
}

// resolution is the outcome of `job submit --dry-run`.
type resolution struct {
	Values []job.Value
	notes  string
}

func (d resolution) value(key string) string {
	i := slices.IndexFunc(d.Values, func(v job.Value) bool { return v.Key == key })
	if i < 0 {
		return ""
	}
	return d.Values[i].Value
}

// resolves returns false for a job that is rejected.
func resolves(t *testing.T, args ...string) (d resolution, ok bool) {
	t.Helper()
	code, stdout, stderr := ran(t, append(strings.Fields("job submit --dry-run -o json"), args...)...)
	d.notes = stderr
	if code == 0 {
		if err := json.Unmarshal([]byte(stdout), &d); err != nil {
			t.Fatal(err)
		}
	}
	return d, code == 0
}

// silentChanges lists the values that setting a key has changed, and that no note names. The keys
// that choose model, weights, data, teacher and effort may change values that say that they come from these.
// A record, or a job with loaded weights, has chosen its weights too.
func silentChanges(key string, before, after resolution) (silent []string) {
	chooses := regexp.MustCompile(`^(data\..*|model\.(name|layers|weights|pretrained|loaded\..*)|record|teacher\.from|effort)$`).MatchString(key)
	const drawn = "is set aside as a validation split" // which chooses other data
	chooses = chooses || strings.Contains(before.notes, drawn) != strings.Contains(after.notes, drawn)
	notes := slices.DeleteFunc(strings.Split(after.notes, "\n"), func(note string) bool { return strings.Contains(before.notes, note) })
	named := strings.Fields(strings.NewReplacer(",", " ", ":", " ").Replace(strings.Join(notes, " ")))
	for i, now := range after.Values {
		was := before.Values[i]
		switch {
		case now.Key == key || now.Value == was.Value:
		case chooses && (now.Origin != job.OriginDefault || was.Origin != job.OriginDefault):
		case adamOnly.MatchString(now.Key) && (now.Value == "" || was.Value == ""):
		case slices.Contains(named, now.Key), slices.Contains(named, now.Key+"="+now.Value):
		case now.Origin == job.OriginMaxSteps && slices.Contains(named, "max_steps"):
		default:
			silent = append(silent, fmt.Sprintf("%s from %q to %q", now.Key, was.Value, now.Value))
		}
	}
	return silent
}

// withPinnedLeNet gives lenet-bn pinned weights on a server, and in the folder net.
func withPinnedLeNet(t *testing.T) {
	config := strings.Replace(hubtest.ResNet18, "resnet18", "small", 1)
	amongFiles(t, "net/config.json", config, "job.yaml", "model: lenet-bn\ndata: {dir: set}")
	if err := writeIDX("set", 20, 10); err != nil {
		t.Fatal(err)
	}
	command(t, strings.Fields("train --job job.yaml --resize 32 --epochs 1 --out scratch")...)
	command(t, strings.Fields("model export scratch -o net/model.safetensors")...)
	values, err := os.ReadFile("net/model.safetensors")
	if err != nil {
		t.Fatal(err)
	}
	hubtest.Start(t, "org/net", map[string][]byte{"config.json": []byte(config), "model.safetensors": values})
	all := zoo.All
	t.Cleanup(func() { zoo.All = all })
	zoo.All = slices.Clone(all)
	m := &zoo.All[slices.IndexFunc(all, func(m zoo.Model) bool { return m.Name == "lenet-bn" })]
	m.Names.Timm, m.Pretrained = "small", zoo.Pin{Repository: "org/net", Commit: hubtest.Commit, SHA256: fmt.Sprintf("%x", sha256.Sum256(values))}
	m.Pretrained.Input = "input.resize=32 input.fit=crop input.crop_pct=0.9 input.filter=bicubic input.normalize=custom input.mean=[0.5,0.5,0.5] input.std=[0.25,0.25,0.25]"
}

// flagsByKey returns the flags that set keys.
func flagsByKey(t *testing.T) map[string]string {
	var settings inputs.Settings
	flags, byKey := pflag.NewFlagSet("", pflag.ContinueOnError), map[string]string{}
	settings.Flags(flags)
	flags.VisitAll(func(f *pflag.Flag) {
		f.Changed = true
		for _, o := range settings.Overrides() {
			key := strings.TrimSuffix(o, "=")
			if key == "model" || key == "data" {
				key += ".name"
			}
			if !slices.ContainsFunc(job.Keys(), func(k job.Key) bool { return k.Name == key }) {
				t.Errorf("--%s sets %s, which is not a key", f.Name, key)
			}
			byKey[key] = f.Name
		}
		f.Changed = false
	})
	return byKey
}

// TestNoKeyChangesAnotherInSilence sets each key, by --set and by its flag, to the value that it
// has anyway and to others.
func TestNoKeyChangesAnotherInSilence(t *testing.T) {
	skip.Long(t)
	withPinnedLeNet(t)
	flags, bases := flagsByKey(t), map[string]resolution{}
	for _, k := range job.Keys() {
		changed, refusal := false, ""
		for _, base := range [][]string{{"job.yaml"}, {"job.yaml", "--pretrained"}} {
			for with := range strings.SplitSeq(changes[k.Name].with, "; ") {
				if with != "" {
					base = append(base, "--set", with)
				}
			}
			before, ok := bases[fmt.Sprint(base)]
			if !ok {
				before, ok = resolves(t, base...)
				bases[fmt.Sprint(base)] = before
			}
			if !ok {
				t.Fatalf("%v: %s", base, before.notes)
			}
			own := before.value(k.Name)
			if k.Name == "stages" {
				own = "[" + own + "]"
			}
			for _, value := range slices.Compact(append([]string{cmp.Or(own, "none")}, otherValues(k)...)) {
				ways := []string{"--set=" + k.Name + "=" + value}
				if flag := flags[k.Name]; flag != "" {
					ways = append(ways, "--"+flag+"="+value)
				}
				for _, way := range ways {
					after, ok := resolves(t, append(base, way)...)
					if !ok {
						refusal = after.notes
						continue
					}
					changed = changed || value != own
					if silent := silentChanges(k.Name, before, after); silent != nil {
						t.Errorf("%v %s changes %s; its notes:\n%s", base, way, strings.Join(silent, ", "), after.notes)
					}
				}
			}
		}
		if !changed && !unchangeable.MatchString(k.Name) {
			t.Errorf("%s: no other value is valid: add one to changes. %s", k.Name, refusal)
		}
	}
}

func TestLongOriginsContinueAsComments(t *testing.T) {
	t.Setenv("COLUMNS", "80")
	out := command(t, "job", "submit", "--dry-run", "--data", "digits",
		"--set", "model={layers: [{type: conv, out: 2, kernel: 3}, {type: relu}, {type: flatten}, {type: linear, out: 10}]}")
	_, origins, _ := strings.Cut(out, "VALUE\n")
	origins, _, _ = strings.Cut(origins, "\n\n")
	if !strings.Contains(origins, "linear") {
		t.Fatalf("the origins lack the last layer:\n%s", out)
	}
	for line := range strings.SplitSeq(origins, "\n") {
		if len(line) > 80 || !strings.HasPrefix(line, "# ") {
			t.Errorf("%q is not a comment of at most 80 columns", line)
		}
	}
}

func TestPlanForSaysWhatItChooses(t *testing.T) {
	usual, _ := resolves(t, "--model", "resnet20")
	planned, ok := resolves(t, "--model", "resnet20", "--plan-for", "64", "--seed", "2")
	if !ok || !slices.Contains(planned.Values, job.Value{Key: "wire.format", Value: job.WireBFloat16, Origin: job.OriginPlan}) {
		t.Fatalf("values %v, notes:\n%s", planned.Values, planned.notes)
	}
	if silent := silentChanges("seed", usual, planned); silent != nil || !strings.Contains(planned.notes, "machines are about") {
		t.Errorf("it changes %q; its notes:\n%s", silent, planned.notes)
	}
}

func TestOnlyADryRunReportsTheUsualCase(t *testing.T) {
	withPinnedLeNet(t)
	const flags = " --job job.yaml --pretrained --epochs 2 --freeze backbone"
	usual := []string{"as the weights were published", "layers start from the given weights", job.DefaultsAdapted}
	wantAll(t, 0, "job submit --dry-run"+flags, usual...)
	printed := wantAll(t, 0, "train --threads 1"+flags, "licence")
	for _, note := range append(usual, "other defaults change") {
		if strings.Contains(printed, note) {
			t.Errorf("a run says %q:\n%s", note, printed)
		}
	}
	if printed := wantAll(t, 0, "train --threads 1 --job job.yaml --weights net --epochs 1"); strings.Contains(printed, usual[1]) {
		t.Errorf("a run that takes all layers counts them:\n%s", printed)
	}
}
