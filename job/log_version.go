package job

import (
	"cmp"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"

	"convoy/internal/transform"
)

// A member of a cluster skips the training steps of a recipe that it cannot read. So each key, value,
// layer and augmentation step that the previous release lacks names the first version of the log
// (ps/control/version.go) whose members know it, and a job waits for the highest of those that it uses.
// Everything else has the version 0, because all members know it. testdata/released.txt lists the released
// names and versions. Anything new takes the next version.

// versions says which version of the log first knew a key, a type of layer or a type of augmentation step.
type versions struct {
	first uint32
	later map[string]uint32 // values of the key, attributes of the layer, or parameters of the step, that came later
}

// with returns the version that knows a value or an attribute.
func (v versions) with(word string) uint32 { return max(v.first, v.later[word]) }

// withChoice returns the version that knows both a parameter of an augmentation step and its value.
func (v versions) withChoice(parameter, value string) uint32 {
	return max(v.with(parameter), v.with(parameter+"="+value))
}

func (v versions) newest() uint32 {
	return slices.Max(append(slices.Collect(maps.Values(v.later)), v.first))
}

// since names the first version of the log that knows the key.
func (k key) since(version uint32) key {
	k.first = version
	return k
}

// adds names values that a later version added to the key.
func (k key) adds(version uint32, values ...string) key {
	k.later = copyOf(k.later)
	for _, value := range values {
		k.later[value] = version
	}
	return k
}

// layerVersions has the new types of layers, and the types with new attributes.
var layerVersions = map[string]versions{}

// transformVersions has the new types of the steps of augment.transforms, and the types with new parameters.
// In later, a parameter is written as "filter", and one of its choices as "filter=bicubic".
var transformVersions = map[string]versions{}

// derivedVersions has the new fields of Recipe that come from the data set, the network or the release.
var derivedVersions = map[string]uint32{}

// LoopLogVersion is the first version of the log that knows a change of the rate before the first epoch or
// with a divisor, a job file whose changes exceed maxSource, and entries that have only a job's new changes.
const LoopLogVersion = 11

// LogVersion returns the oldest version of the log whose members can read a job. recipe is
// canonical, and file is the output of File.YAML.
func LogVersion(recipe, file []byte) uint32 {
	version := uint32(0)
	if r := new(Recipe); json.Unmarshal(recipe, r) == nil {
		version = r.logVersion()
	}
	if len(file) > maxSource {
		version = max(version, LoopLogVersion)
	}
	for path, value := range valuesIn(file) {
		if k := lookup(cmp.Or(shorthands[string(path)], string(path))); k != nil {
			version = max(version, k.with(string(value)))
		}
	}
	return version
}

func (r *Recipe) logVersion() uint32 {
	f, version := FileOf(*r), uint32(0)
	for _, l := range links() {
		if l.used(&f) {
			version = max(version, l.with(l.written(&f)))
		}
	}
	for name, since := range derivedVersions {
		if !reflect.ValueOf(r).Elem().FieldByIndex(indexOf[Recipe](strings.Split(name, "."))).IsZero() {
			version = max(version, since)
		}
	}
	if slices.ContainsFunc(r.Schedule.Changes, func(c RateChange) bool { return c.After == 0 || c.Divisor != 0 }) {
		version = max(version, LoopLogVersion)
	}
	if f.EpochExamples > 0 && f.fixedOrder() != "" {
		version = max(version, lookup("max_steps").first) // earlier members refuse the combination
	}
	version = max(version, lookup("loss").with(f.lossOn(r.Data))) // each kind of target came with its losses
	for _, s := range r.Stages {
		for _, k := range stageKeys {
			if value := k.written(s); value != "" {
				version = max(version, k.with(value))
			}
		}
	}
	return max(version, layersVersion(r.Layers), transformsVersion(r.Augment.Transforms))
}

// transformsVersion returns the version that knows the augmentation steps in a canonical text, including
// the nested ones. A parameter that has its default does not count, because the text leaves it out.
func transformsVersion(text string) (version uint32) {
	steps, _ := transform.Parse(text) // Check rejects an invalid list
	for _, step := range steps.Flat() {
		known := transformVersions[step.Type]
		version = max(version, known.first)
		for parameter, value := range step.Written() {
			version = max(version, known.withChoice(parameter, value))
		}
	}
	return version
}

// layersVersion returns the version that knows some layers and those inside them. It reads their
// JSON, as a member does.
func layersVersion(layers []Layer) (version uint32) {
	for _, l := range layers {
		var attributes map[string]json.RawMessage
		if text, err := json.Marshal(l); err != nil || json.Unmarshal(text, &attributes) != nil {
			continue // Check rejects it
		}
		for name, value := range attributes {
			version = max(version, layerVersions[l.Type].with(name))
			if inner := []Layer(nil); json.Unmarshal(value, &inner) == nil {
				version = max(version, layersVersion(inner))
			}
		}
	}
	return version
}

// NewestLogVersion returns the highest version that a job can need.
func NewestLogVersion() uint32 {
	version := versions{first: LoopLogVersion, later: derivedVersions}.newest()
	for _, k := range keys {
		version = max(version, k.newest())
	}
	for _, k := range stageKeys {
		version = max(version, k.newest())
	}
	for _, v := range layerVersions {
		version = max(version, v.newest())
	}
	for _, v := range transformVersions {
		version = max(version, v.newest())
	}
	return version
}
