package job

import (
	"cmp"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"convoy/internal/target"
)

var enumeration = regexp.MustCompile(`^([\w-]+, )*[\w-]+ or [\w-]+$`)

// wordsOf returns the values of a key whose type lists them, else nil.
func wordsOf(kind string) []string {
	if !enumeration.MatchString(kind) || strings.Contains(kind, "number") {
		return nil
	}
	return strings.Split(strings.Replace(kind, " or ", ", ", 1), ", ")
}

// valuesOf returns valid values for a type of key. At least one of them is not the default.
func valuesOf(kind string) []string {
	switch {
	case wordsOf(kind) != nil:
		return wordsOf(kind)
	case strings.Contains(kind, "whole number"), strings.HasPrefix(kind, "power of two"):
		return []string{"1", "2"}
	case strings.HasPrefix(strings.TrimPrefix(kind, "a "), "number"):
		return []string{"0.5"}
	}
	return []string{"other"}
}

func mustParse(t *testing.T, text []byte, overrides ...string) File {
	t.Helper()
	f, err := Parse(text, "job.yaml", overrides...)
	if err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	return f
}

// plainJob states the settings for which its model has defaults.
var plainJob = []byte("model: {name: lenet, init: auto}\ndata: digits\ninput: {normalize: auto}\noptimizer: {lr: 0.1, momentum: 0, clip_norm: 0}\nschedule: constant")

// dataFor returns a data set that suits a job.
func dataFor(f File) Data {
	d := sound().Data
	d.Name, d.Channels = f.Data.Name, 3
	kind, _ := target.Find(func(k target.Kind) bool { return slices.Contains(k.Losses(), f.Loss) })
	d.Target = string(cmp.Or(kind, target.Measuring(f.BestBy())))
	if f.Positive != "" {
		d.Classes = 2
	}
	return d
}

// TestEveryKey takes each row of the table, with each of its values, from a file to the recipe and to
// job.yaml, and back from both.
func TestEveryKey(t *testing.T) {
	for _, k := range byGroup() {
		t.Run(k.path, func(t *testing.T) {
			values, changed := valuesOf(k.kind), false
			if k.samples != nil {
				values = k.samples
			}
			before := mustParse(t, plainJob, k.context...)
			for _, value := range values {
				f, err := Parse(plainJob, "job.yaml", append(slices.Clip(k.context), k.path+"="+value)...)
				if err != nil {
					t.Fatalf("%v: add .example(VALUE) or .given(OVERRIDE) to the row", err)
				}
				f = forData(f, Data{})
				checkRecord(t, f)
				checkRecipe(t, f)
				checkFlag(t, k, before, value)
				if set := mustSet(t, before, k.path+"="+value); k.written(&set) != k.written(&before) {
					changed = true
					checkChange(t, k, before, value)
				}
			}
			if !changed {
				t.Errorf("none of %q changes the key: add .example(VALUE) to the row", values)
			}
		})
	}
}

// checkRecord checks that job.yaml reads back as the same file.
func checkRecord(t *testing.T, f File) {
	t.Helper()
	again := mustParse(t, f.YAML())
	again.PlanFor, again.Effort, again.MaxSteps = f.PlanFor, f.Effort, f.MaxSteps // job.yaml has only their results
	if f.origin, again.origin = nil, nil; !reflect.DeepEqual(again, f) {
		t.Errorf("job.yaml loses a value: change the row's .when\n%s\nread %+v\nwant %+v", f.YAML(), again, f)
	}
}

// checkRecipe checks that the recipe is the same after it has been stored and made a file again.
func checkRecipe(t *testing.T, f File) {
	t.Helper()
	if f.Weights.From != "" { // as weights.Load does
		f = mustSet(t, f, someLoaded)
	}
	d := dataFor(f)
	want := f.Recipe(d).Canonical()
	stored, err := ParseRecipe(want)
	if err != nil {
		t.Fatal(err)
	}
	if got := mustParse(t, FileOf(stored).YAML()).Recipe(d).Canonical(); string(got) != string(want) {
		t.Errorf("the recipe comes back as\n%s, want\n%s", got, want)
	}
}

func mustSet(t *testing.T, f File, override string) File {
	t.Helper()
	if err := f.Set(override); err != nil {
		t.Fatal(err)
	}
	return f
}

// checkFlag checks that the flag's override sets the key. The tests of the commands check that the
// flag gives this override.
func checkFlag(t *testing.T, k *key, before File, value string) {
	t.Helper()
	if k.option.Name == "" {
		return
	}
	got, want := mustSet(t, before, k.option.Key+"="+value), mustSet(t, before, k.path+"="+value)
	if k.written(&got) != k.written(&want) {
		t.Errorf("--%s %s gives %s", k.option.Name, value, k.written(&got))
	}
}

// checkChange checks that another value changes the hash if the recipe stores the key, and only
// then, and that the job waits for the value's version of the log.
func checkChange(t *testing.T, k *key, before File, value string) {
	t.Helper()
	f, d, recipe := mustSet(t, before, k.path+"="+value), sound().Data, reflect.TypeFor[Recipe]()
	stored := slices.ContainsFunc(links(), func(l link) bool {
		return l.key == k && recipe.Field(l.inRecipe[0]).Name != "Data" && recipe.FieldByIndex(l.inRecipe).Tag.Get("json") != "-"
	})
	changes := f.Recipe(d).Hash() != before.Recipe(d).Hash()
	mayBeDefault := value == k.omitted || k.complete != nil && wordsOf(k.kind) != nil && value == wordsOf(k.kind)[0]
	if changes != stored && !mayBeDefault {
		t.Errorf("%s changes the hash: %v, but the recipe has the key: %v", value, changes, stored)
	}
	got, want := LogVersion(f.Recipe(d).Canonical(), f.YAML()), k.with(value)
	inLog := k.path != "effort" && k.path != "max_steps" // the log gets the keys that they have chosen
	if got < want && inLog && !mayBeDefault {
		t.Errorf("%s waits for version %d of the log, want %d", value, got, want)
	}
}

// A key that a job does not use must not hold it back.
func TestAPlainJobNeedsNoUpgrade(t *testing.T) {
	f := mustParse(t, plainJob)
	if got := LogVersion(f.Recipe(sound().Data).Canonical(), f.YAML()); got != 0 {
		t.Errorf("it waits for version %d: write a new key only if it is used\n%s", got, f.YAML())
	}
}

func TestEveryStageKey(t *testing.T) {
	set := map[string]bool{}
	for _, k := range stageKeys {
		for _, value := range valuesOf(k.Type) {
			stages := "stages=[{" + k.Name + ": " + value + "}]"
			if k.Name == "epochs" { // the last stage has none
				stages = strings.Replace(stages, "]", ", {}]", 1)
			}
			f := mustParse(t, plainJob, stages)
			checkRecord(t, f)
			checkRecipe(t, f)
			if got := LogVersion(f.Recipe(sound().Data).Canonical(), nil); k.written(f.Stages[0]) != "" && got != k.with(value) {
				t.Errorf("%s waits for version %d of the log, want %d", stages, got, k.with(value))
			}
			for field, v := range reflect.ValueOf(f.Stages[0]).Fields() {
				set[field.Name] = set[field.Name] || !v.IsZero()
			}
		}
	}
	for name, ok := range set {
		if !ok {
			t.Errorf("no key sets Stage.%s: add a row to stageKeys", name)
		}
	}
}

// uncovered returns the fields of a struct, and of those in it, that covered lacks.
func uncovered(t reflect.Type, prefix string, covered map[string]bool) (names []string) {
	for field := range t.Fields() {
		switch name := prefix + field.Name; {
		case covered[name]:
		case field.Type.Kind() == reflect.Struct && field.Type != reflect.TypeFor[Optional]():
			names = append(names, uncovered(field.Type, name+".", covered)...)
		default:
			names = append(names, name)
		}
	}
	return names
}

func TestEveryField(t *testing.T) {
	f, recipe := unread(""), reflect.TypeFor[Recipe]()
	inFile, inRecipe := map[string]bool{"origin": true}, map[string]bool{}
	for _, k := range keys {
		for _, field := range k.fields(&f) {
			inFile[strings.Join(namesTo(reflect.ValueOf(&f), field), ".")] = true
		}
	}
	for _, l := range links() {
		var names []string
		for i := range l.inRecipe {
			names = append(names, recipe.FieldByIndex(l.inRecipe[:i+1]).Name)
		}
		inRecipe[strings.Join(names, ".")] = true
	}
	for _, name := range derivedFields {
		inRecipe[name] = true
	}
	for _, name := range uncovered(reflect.TypeFor[File](), "", inFile) {
		t.Errorf("File.%s has no key: add a row to keys.go", name)
	}
	for _, name := range uncovered(recipe, "", inRecipe) {
		t.Errorf("Recipe.%s has no key: add a row to keys.go, or if no job file sets it an entry to derivedFields", name)
	}
}
