package transform

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"convoy/internal/lists"
)

// Key is the job key that has a List.
const Key = "augment.transforms"

// Example is the text of a valid List.
const Example = "[{type: resize, size: 256}, {type: random_crop, size: 224}]"

// These limits keep a list within the limits of a job file. AutoAugment has 76 steps on 3 levels.
const (
	maxSteps = 400
	maxDepth = 8
	maxText  = 48 << 10 // bytes
)

var scalars = regexp.MustCompile(`[\w.+-]+`)

// Parse reads the text that List.String writes.
func Parse(text string) (List, error) {
	if text == "" {
		return nil, nil
	}
	return Read(valueOf(text))
}

// valueOf parses YAML that lacks only quotes to be JSON. It returns nil for other text.
func valueOf(text string) (value any) {
	if json.Unmarshal([]byte(scalars.ReplaceAllString(text, `"$0"`)), &value) != nil {
		return nil
	}
	return value
}

// Read checks a list as a job file has it. A value is a string, a []any or a map[string]any.
func Read(value any) (List, error) {
	l, err := readList(Key, value, 1)
	if n, size := len(l.Flat()), len(l.String()); n > maxSteps || size > maxText {
		return nil, fmt.Errorf("%s has %d steps in %d bytes: want at most %d steps in %d bytes", Key, n, size, maxSteps, maxText)
	}
	return l, err
}

func readList(path string, value any, depth int) (List, error) {
	items, isList := value.([]any)
	switch {
	case !isList:
		return nil, fmt.Errorf("%s: want a list such as %s", path, Example)
	case depth > maxDepth:
		return nil, fmt.Errorf("%s: want at most %d levels of steps", path, maxDepth)
	}
	l := make(List, len(items))
	for i, item := range items {
		if err := l[i].read(fmt.Sprintf("%s[%d]", path, i), item, depth); err != nil {
			return nil, err
		}
	}
	return l, nil
}

func (s *Step) read(path string, value any, depth int) error {
	given, _ := value.(map[string]any)
	t, err := typeOf(given)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	s.Type, s.text = t.Name, "{type: "+t.Name
	s.written = map[string]string{}
	for _, p := range t.Parameters {
		text, at := "", path+"."+p.Name
		if p.Name == steps.Name {
			s.Steps, err = readList(at, given[p.Name], depth+1)
			text = bracketed(lists.Map(s.Steps, Step.String))
		} else {
			text, err = p.read(s, at, given[p.Name])
		}
		if err != nil {
			return err
		}
		if text != "" {
			s.text += ", " + p.Name + ": " + text
			s.written[p.Name] = text
		}
	}
	s.text += "}"
	return s.check(path)
}

// typeOf returns the type that a step names, if that type has all of the step's parameters.
func typeOf(given map[string]any) (Type, error) {
	name, _ := given["type"].(string)
	t := named(name)
	if t.Name == "" {
		all := strings.Join(lists.Map(Types(), func(t Type) string { return t.Name }), ", ")
		if name == "" {
			return t, fmt.Errorf("write a step as {type: horizontal_flip, p: 0.5}; the types are %s", all)
		}
		return t, fmt.Errorf("unknown type %.40q: the types are %s", name, all)
	}
	known := lists.Map(t.Parameters, func(p Parameter) string { return p.Name })
	for _, key := range slices.Sorted(maps.Keys(given)) {
		if key != "type" && !slices.Contains(known, key) {
			return t, fmt.Errorf("unknown key %.40q: %s has %s", key, name, strings.Join(known, ", "))
		}
	}
	return t, nil
}

func named(name string) Type {
	return lists.Find(Types(), func(t Type) bool { return t.Name == name })
}
