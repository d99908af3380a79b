//go:build long

package resolutions

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"convoy/job"
)

// parse reads the combination's settings as flags, or as a job file with overrides. It reports an error,
// and then returns false.
func (c *combination) parse() (job.File, bool) {
	if c.percent(65) {
		flags := slices.Concat(c.subject, c.tuning)
		c.describe("flags: %s", strings.Join(flags, "; "))
		f, err := job.ParseOverrides(flags...)
		return f, !c.failed(err)
	}
	source, overrides := c.jobFile()
	return c.parseFile(source, "job.yaml", overrides)
}

func (c *combination) parseFile(source, filename string, overrides []string) (job.File, bool) {
	c.describe("overrides of %s: %s", filename, strings.Join(overrides, "; "))
	f, err := job.Parse([]byte(source), filename, overrides...)
	return f, !c.failed(err)
}

// jobFile divides the settings between a job file and its overrides.
func (c *combination) jobFile() (source string, overrides []string) {
	written := c.below(len(c.tuning) + 1)
	source = yamlOf(slices.Concat(c.subject, c.tuning[:written]))
	c.describe("job file:\n%s", source)
	return source, slices.Concat(c.tuning[written:], c.replacements())
}

// replacements sometimes returns overrides that replace a whole group of a job file's keys.
func (c *combination) replacements() []string {
	switch c.below(25) {
	case 0, 1:
		return c.dataSettings(c.set)[:1]
	case 2:
		return []string{"model=tiny-resnet", "model.pretrained=false"}
	case 3:
		c.weightsFile = c.cachePinned("tiny-resnet") + "/model.safetensors"
		return []string{"model=tiny-resnet", "model.pretrained=true"}
	case 4:
		dir := c.publishedFolder("tiny-resnet", "custom")
		c.weightsFile = dir + "/model.safetensors"
		return []string{"model.weights=" + dir, "model=tiny-resnet"}[:1+c.below(2)]
	case 5:
		return []string{oneOf(c.dice, "schedule=linear", "optimizer=adam", "optimizer=sgd", "local_steps=1")}
	}
	return nil
}

// longKeys has the keys that a job file uses in place of the shorthands of the flags.
var longKeys = map[string]string{
	"model": "model.name", "data": "data.name", "optimizer": "optimizer.type", "schedule": "schedule.type", "wire": "wire.format", "teacher": "teacher.from",
}

// yamlOf returns a job file with some settings. A later setting replaces an earlier one of the same key.
func yamlOf(settings []string) string {
	values := map[string]string{}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		if !strings.HasPrefix(value, "{") {
			key = cmp.Or(longKeys[key], key)
		}
		values[key] = cmp.Or(value, `""`)
	}
	return mappingOf(values, "")
}

// mappingOf writes values with dotted keys as nested mappings. A group that has a value of its own keeps only that.
func mappingOf(values map[string]string, indent string) (text string) {
	groups := map[string]map[string]string{}
	for key, value := range values {
		group, rest, _ := strings.Cut(key, ".")
		if groups[group] == nil {
			groups[group] = map[string]string{}
		}
		groups[group][rest] = value
	}
	for _, group := range slices.Sorted(maps.Keys(groups)) {
		if value, isLeaf := groups[group][""]; isLeaf {
			text += indent + group + ": " + value + "\n"
		} else {
			text += indent + group + ":\n" + mappingOf(groups[group], indent+"  ")
		}
	}
	return text
}
