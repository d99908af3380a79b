package job

import (
	"cmp"
	"slices"
	"strings"

	"convoy/internal/jobfacts"
	"convoy/internal/lists"
	"convoy/internal/notice"
)

// Value is the value of a key in a resolved job.
type Value struct {
	Key    string `json:"key"`
	Value  string `json:"value"` // as Setting.In returns it
	Origin Origin `json:"origin"`
}

// Values returns the value and the origin of each of Settings.
func (f File) Values() []Value {
	var all []Value
	f = f.preview(Data{})
	for i, text := range SettingsIn(f.YAML()) {
		s := settings()[i]
		v := Value{s.Key, text, f.Origin(s.Key)}
		switch {
		case v.Origin != OriginDefault || text == s.initial || f.chosen(s.Key) != "":
		case s.Key == "name":
			v.Origin = OriginModel
		case parent(s.Key) == "data": // opening a set spells out what it found
			v.Origin = OriginData
		case parent(s.Key) == "model": // kept when a shorthand replaced the model
			v.Origin = OriginTyped
		case parent(s.Key) == "input": // it belongs to the normalisation
			v.Origin = f.Origin("input.normalize")
		}
		all = append(all, v)
	}
	return all
}

// subject reports whether a key says what is trained: model, weights, data or teacher. Defaults are meant
// to follow these keys.
func subject(key string) bool {
	return parent(key) == "data" || parent(key) == "teacher.loaded" || slices.Contains([]string{"teacher.from", "name", "model.name", "model.layers", "model.weights", "model.pretrained"}, key)
}

// Explain returns notes on the values that typed keys have changed besides their own, and on an effort that
// has changed none. The job must be resolved with all its facts.
//
// Without withValues the notes name only the keys, which suits the trials of a
// sweep.
func (f File) Explain(withValues bool) (notes notice.List) {
	if !f.wasParsed() {
		return nil
	}
	if dropped := f.dropped(); dropped != nil {
		notes = append(notes, notice.Notef("overridden_keys", "overrides also change the job file's %s", jobfacts.Describe(dropped, withValues)))
	}
	notes.Add(f.droppedWithData(), f.idleEffort())
	if f.choiceOf("stages").rule == noHeadStageRule {
		notes = append(notes, notice.Notef("no_head_stage", "stages: the head is not trained first, because it is frozen or the network has no backbone"))
	}
	if f.fromScript() || f.origin.record {
		return notes
	}
	causes, changes := f.changedDefaults()
	if causes == nil {
		return notes
	}
	expected, surprising := changes, []jobfacts.Change(nil)
	if slices.ContainsFunc(causes, func(key string) bool { return !slices.Contains(everydayKeys, key) }) {
		expected = lists.Where(changes, func(c jobfacts.Change) bool { return c.Key == "stages" })
		surprising = lists.Where(changes, func(c jobfacts.Change) bool { return c.Key != "stages" })
	}
	cause := strings.Join(causes, " and ")
	if len(expected) > 0 {
		notes = append(notes, notice.Detailf("adapted_defaults", DefaultsAdapted+"%s: %s", cause, jobfacts.Describe(expected, withValues)))
	}
	if len(surprising) > 0 {
		notes = append(notes, notice.Notef("changed_defaults", "because the job sets %s, other defaults change: %s", cause, jobfacts.Describe(surprising, withValues)).
			Advise("to keep an old value, add --set KEY=VALUE"))
	}
	return notes
}

// everydayKeys are those whose users expect the other defaults to follow.
var everydayKeys = []string{"epochs", "input.resize", "model.freeze"}

// DefaultsAdapted begins the note of Explain that asks for no action. It names the stages, which
// follow many keys, and the defaults that follow the epochs, the input size or the frozen layers.
const DefaultsAdapted = "defaults are adapted to "

// changedDefaults returns the defaults that differ from those of a job with the same subject, and
// the typed keys that cause this. It knows no rule of the resolver, so it misses none.
func (f File) changedDefaults() (causes []string, changes []jobfacts.Change) {
	now, usual := f.Values(), f.subjectWith().Values()
	var changed, typed []int
	for i, v := range now {
		switch {
		case subject(v.Key), v.Origin == OriginAuto, v.Origin == OriginPlan, v.Origin == OriginEffort, v.Origin == OriginMaxSteps: // those four have their own notes
		case v.Origin == OriginTyped:
			typed = append(typed, i)
		case parent(v.Key) == "input" && v.Origin.rank() >= OriginData.rank(): // weights and images have their own notes
		case slices.Contains(adamKeys, v.Key) && (v.Value == "" || usual[i].Value == ""): // it comes and goes with the type
		case usual[i].Value == MetricAccuracy && !f.Facts().data().Kind().Measures(MetricAccuracy): // it stands for no metric
		case v.Value != usual[i].Value:
			changed, changes = append(changed, i), append(changes, change(v.Key, usual[i].Value, v.Value))
		}
	}
	if changed == nil {
		return nil, nil
	}
	for _, i := range typed {
		v := now[i]
		if settings()[i].Zero == nil && !strings.HasPrefix(v.Value, "[") { // a list
			v.Value = "[" + v.Value + "]"
		}
		alone := f.subjectWith(v.Key + "=" + v.Value).Values()
		if slices.ContainsFunc(changed, func(i int) bool { return alone[i].Value != usual[i].Value }) {
			causes = append(causes, v.Key)
		}
	}
	if causes == nil && typed != nil {
		causes = []string{"several keys together"}
	}
	return causes, changes
}

// subjectWith resolves a job that types only the subject and the effort of f, and these overrides. It has the
// facts of f.
func (f File) subjectWith(overrides ...string) File {
	typed, facts := unread(""), f.Facts()
	typed.recognise()
	typed.Data, typed.Weights.From, typed.Effort, typed.origin.learned = f.Data, f.Weights.From, f.Effort, f.learned()
	typed.Teacher = Teacher{From: f.Teacher.From, Loaded: f.Teacher.Loaded}
	if f.Origin("model.layers") != OriginWeights { // otherwise the facts have the network
		typed.Model, typed.Layers = f.Model, f.Layers
	}
	if f.Origin("input.resize") == OriginAuto {
		_ = typed.Set("input.resize=" + f.Input.resize()) // it is valid
	}
	for _, o := range overrides {
		_ = typed.Set(o) // a value that is invalid by itself changes nothing
	}
	other, _, _ := Resolve(typed, facts) // a key that is invalid by itself leaves the other keys valid
	if facts.Network != nil && len(f.Weights.Freeze) > 0 && len(other.Weights.Freeze) == 0 {
		facts.Network = facts.Network.unfrozen()
		other, _, _ = Resolve(typed, facts)
	}
	return other
}

// unfrozen returns the network as it would be built for a job without frozen layers.
func (n BuiltNetwork) unfrozen() *BuiltNetwork {
	n.Layout = slices.Clone(n.Layout)
	for i := range n.Layout {
		n.Layout[i].Frozen = false
	}
	return &n
}

// dropped lists the values of the job file that an override of another key has replaced.
func (f File) dropped() (changes []jobfacts.Change) {
	read := f.origin.read
	for _, k := range keys {
		if parent(k.path) == "model.loaded" { // it is a record, and is renewed whenever the weights are loaded
			continue
		}
		was, at := read.origin.at[k.path], f.origin.at[k.path]
		if k.get != nil && was != "" && (at == "" || at == was) && !subject(k.path) && f.chosen(k.path) != OriginWeights && k.get(read) != k.get(&f) {
			changes = append(changes, change(k.path, textOf(k.get(read)), textOf(k.get(&f))))
		}
	}
	return changes
}

// droppedWithData names the flags that the job file has for its data set, and that are lost because an override
// has replaced that set.
func (f File) droppedWithData() notice.Notice {
	var flags []string
	for _, k := range keys {
		isSetting := k.isIn("data") && k.option.Name != "" && k.path != "data.name" && k.path != "data.dir"
		if !isSetting || !f.Overridden("data") || f.Overridden(k.path) || !k.used(f.origin.read) || k.used(&f) {
			continue
		}
		flags = append(flags, "--"+k.option.Name)
	}
	if flags == nil {
		return notice.Notice{}
	}
	return notice.Notef("dropped_data_settings", "--data replaces the job file's data set with all its settings").
		Advise("to keep them, give %s again, or name the folder with --data-dir", strings.Join(flags, ", "))
}

// change describes the change of a key, whose values may be empty.
func change(key, from, to string) jobfacts.Change {
	return jobfacts.Change{Key: key, From: cmp.Or(from, "none"), To: cmp.Or(to, "none")}
}
