package job

import (
	"maps"
	"reflect"
	"slices"

	"convoy/internal/jobfacts"
	"convoy/internal/notice"
)

// Resolve chooses a value for each key that a job leaves out, by the ordered rules in rules.go. It is a
// pure function: the result depends only on the two arguments, which it does not change. The trace says
// which rule has set each key.
//
// Some facts depend on earlier choices. For example, photos are stored for the size of the network's input.
// So if a rule needs a fact that is pending, Resolve stops there, names the fact in the trace, and returns
// the job as far as it is resolved. The caller gathers the fact for that job, and calls Resolve again with
// the same typed file.
//
// Resolve serves Convoy's own commands, and can change from release to release. Other programs call
// train.Prepare or weights.Load.
func Resolve(typed File, facts Facts) (File, jobfacts.Trace, error) {
	f := typed.draft(facts)
	f.followRules()
	if f.origin != nil {
		f.change().start.final = true
	}
	return f.File, f.trace(), f.err
}

// A rule chooses the values of some keys.
type rule struct {
	name   string
	reason string // completes the sentence "This rule sets these keys, because …" of --dry-run
	// applies reports whether the rule concerns the job.
	applies func(*draft) bool
	// needs is the fact that the resolver asks for before it applies the rule, or 0.
	needs jobfacts.Need
	// choose sets defaults with the function choose or with draft.claim. It calls draft.adjusted for a key that it
	// rewrites whatever its origin is.
	choose func(*draft)
}

// A draft is a job while the rules complete it. Only a draft can set a default, so only the rules can.
type draft struct {
	File
	facts  Facts
	data   Data           // of the facts, or the zero value
	method trainingMethod // see chooseMethod

	rule           string                 // the name of the rule that is being applied
	notices        map[string]notice.List // by the name of the rule
	rewritten      map[string][]string    // the keys of draft.adjusted, likewise
	taken          []string               // the settings that takeInput has applied
	needs          jobfacts.Need          // as in jobfacts.Trace
	inheritedGroup string                 // likewise
	err            error                  // the first error of a rule
}

func (f File) draft(facts Facts) *draft {
	return &draft{File: f, facts: facts, data: facts.data(), notices: map[string]notice.List{}, rewritten: map[string][]string{}}
}

// apply applies a part of a rule to the job, and returns the draft with its error and its notices.
func (f *File) apply(facts Facts, part func(*draft)) *draft {
	d := f.draft(facts)
	part(d)
	d.remember()
	*f = d.File
	return d
}

// followRules applies the rules in their order, until one needs a pending fact. It continues after an error, so
// that an explanation can compare the job with a variant in which one key is invalid.
func (f *draft) followRules() {
	for _, r := range rules {
		if !r.applies(f) {
			continue
		}
		f.rule = r.name
		if !f.waitsFor(r.needs) {
			r.choose(f)
		}
		if f.needs != 0 {
			break
		}
	}
	f.remember()
}

// waitsFor reports whether a fact is pending, and if so makes the resolver stop and ask for it.
func (f *draft) waitsFor(fact jobfacts.Need) bool {
	f.needs = f.facts.Pending & fact
	return f.needs != 0
}

// remember stores the facts in the job, for its explanation.
func (f *draft) remember() {
	if f.origin != nil {
		known := f.origin.facts.with(f.facts)
		f.change().facts = known
	}
}

// change returns the job's origins for a change that does not affect copies of the job. It shares their maps.
func (f *draft) change() *origins {
	if f.origin == nil {
		f.origin = f.origin.clone()
	}
	own := *f.origin
	f.origin = &own
	return f.origin
}

// claim reports whether an origin may set all these keys. If so, it records that the current rule sets them.
func (f *draft) claim(from Origin, keys ...string) bool {
	if slices.ContainsFunc(keys, func(key string) bool { return f.Origin(key).rank() > from.rank() }) {
		return false
	}
	if f.origin != nil {
		chosen := copyOf(f.origin.chosen)
		for _, key := range keys {
			chosen[key] = choice{from, f.rule}
		}
		f.change().chosen = chosen
	}
	return true
}

// choose sets the field of a key, unless its value takes precedence, or a program has set it after Parse.
func choose[T any](f *draft, from Origin, key string, field *T, value T) {
	setByProgram := f.wasParsed() && !subject(key) && f.chosen(key) == "" && lookup(key).used(&f.File)
	if !setByProgram && f.claim(from, key) {
		*field = value
	}
}

// chooseSetting is choose for a key and its value as text, such as input.resize=224. A typed key still
// leaves the choice open if it is input.normalize: auto, or an empty input.fit.
func (f *draft) chooseSetting(from Origin, key, value string) error {
	switch {
	case key == "input.normalize" && from == OriginWeights && f.Input.Normalize == NormalizeAuto:
		f.origin = f.origin.without(normalizeKeys...)
	case key == "input.fit" && f.Input.Fit == "" && f.Gives(key):
		f.origin = f.origin.without(key)
	}
	if !f.claim(from, key) {
		return nil
	}
	if f.origin != nil && lookup(key) == nil { // setting a group writes to the maps
		f.origin = f.origin.clone()
	}
	return f.override(key, value)
}

// adjusted adds a key to the decision of the current rule, if its value has changed since the job was as before.
// The key keeps its origin, because the rule has only fitted the value to a fact.
func (f *draft) adjusted(before File, keys ...*key) {
	for _, k := range keys {
		if !reflect.DeepEqual(k.fields(&before), k.fields(&f.File)) {
			f.rewritten[f.rule] = append(f.rewritten[f.rule], k.path)
		}
	}
}

// tell adds a notice to the decision of the current rule.
func (f *draft) tell(n notice.Notice) {
	if n.Text != "" {
		f.notices[f.rule] = append(f.notices[f.rule], n)
	}
}

// fail records the error of a rule. err may be nil. No fact is worth gathering after an error.
func (f *draft) fail(err error) {
	if err != nil && f.err == nil {
		f.err, f.facts.Pending = err, 0
	}
}

// trace returns the decisions that stand in the job, also those that were made when it was parsed.
func (f *draft) trace() jobfacts.Trace {
	keysOf := map[string][]string{}
	if f.origin != nil {
		for _, key := range slices.Sorted(maps.Keys(f.origin.chosen)) {
			if !f.Gives(key) {
				name := f.origin.chosen[key].rule
				keysOf[name] = append(keysOf[name], key)
			}
		}
	}
	t := jobfacts.Trace{Needs: f.needs, InheritedGroup: f.inheritedGroup}
	for _, r := range rules {
		if keys, notices := append(keysOf[r.name], f.rewritten[r.name]...), f.notices[r.name]; len(keys)+len(notices) > 0 {
			t.Decisions = append(t.Decisions, jobfacts.Decision{Rule: r.name, Reason: r.reason, Keys: keys, Notices: notices})
		}
	}
	return t
}

// withoutFacts applies the rules that need no facts to a file that has just been read. They name the job's model
// and its weights, which its callers must know before they can gather any fact.
func (f File) withoutFacts() File {
	d := f.draft(Facts{})
	d.change().typed = &f
	d.followRules() // only facts can cause errors
	return d.File
}

// preview returns a parsed job whose data set is still unknown with the defaults of training for the set d, whose
// images may be mirrored. It returns any other job as it is. A preview serves to check a job early and to print it, and
// never becomes the job.
func (f File) preview(d Data) File {
	if f.awaitsData() {
		f.origin = f.origin.clone()
		f.origin.learned.Symmetric = d.Train > 0
		f, _, _ = Resolve(f, Facts{Data: &d}) // only the facts about weights and plans can cause errors
	}
	return f
}

// awaitsData reports whether the job lacks defaults, because it has not been resolved for a data set.
func (f File) awaitsData() bool {
	isComplete := f.isRecord() && len(f.origin.overridden) == 0
	return f.wasParsed() && f.Facts().Data == nil && !isComplete
}
