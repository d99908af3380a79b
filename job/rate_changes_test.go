package job

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
)

func parseChanged(overrides ...string) (File, error) {
	const text = "model: lenet\ndata: digits\nepochs: 4\nbatch: 10\nschedule: cosine\nparameter_groups: [{tensors: [0]}]\nstop_after: 3"
	return Parse([]byte(text), "job.yaml", overrides...)
}

func TestALaterChangeKeepsEarlierSteps(t *testing.T) {
	file, err := parseChanged("schedule.changes=[{after: 1, factor: 0.3}, {after: 2, factor: 0, lr_factors: [7]}]")
	if err != nil {
		t.Fatal(err)
	}
	later := file.Recipe(Data{Train: 30, Test: 10})
	earlier := later
	earlier.Schedule.Changes, earlier.StopAfter = later.Schedule.Changes[:1], 0
	const change = 8 // two epochs of three training steps and an evaluation
	for step := range later.Sequence().Len() {
		if sameRate := later.LearningRate(step) == earlier.LearningRate(step); sameRate != (step < change) {
			t.Errorf("step %d has the rates %v and %v", step, later.LearningRate(step), earlier.LearningRate(step))
		}
		if sameState := later.HashAt(step) == earlier.HashAt(step); sameState != (step <= change) {
			t.Errorf("the hashes of state %d agree: %v", step, sameState)
		}
	}
	if before, after := later.GroupsAt(5)[0].LRFactor.Or(1), later.GroupsAt(6)[0].LRFactor.Or(1); before != 1 || after != 7 {
		t.Errorf("the group's factor goes from %v to %v", before, after)
	}
	earlier.Schedule.Changes = nil
	if later.HashAt(0) != earlier.Hash() {
		t.Error("the changes alter the start of the ledger's chain")
	}
}

func TestWrongChangesAreRefused(t *testing.T) {
	for override, want := range map[string]string{
		"schedule.changes=[{after: 1}]":                                     "needs after and factor",
		"schedule.changes=[{after: 1, factor: -1}]":                         "0 or more",
		"schedule.changes=[{after: 2, factor: 1}, {after: 2, factor: 0.5}]": "each later than the one before",
		"schedule.changes=[{after: 1, factor: 1, lr_factors: [1, 2]}]":      "one for each group",
		"schedule={type: plateau, changes: [{after: 1, factor: 1}]}":        "chooses its own rates",
		"stop_after=4": "give an earlier epoch",
	} {
		if _, err := parseChanged(override); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", override, err, want)
		}
	}
}

// The lists share their beginnings in all ways, which the codecs remember.
func TestChangesHaveTheTextOfThePlainEncoders(t *testing.T) {
	file, err := parseChanged()
	if err != nil {
		t.Fatal(err)
	}
	random := rand.New(rand.NewPCG(1, 2))
	var changes []RateChange
	for range 300 {
		changes = slices.Clone(changes[:random.IntN(len(changes)+1)])
		for range 1 + random.IntN(5) {
			c := RateChange{After: len(changes), Factor: []float32{0, 1, 1e-9, random.Float32()}[random.IntN(4)]}
			if random.IntN(2) == 0 {
				c.LRFactors = []float32{1e7 * random.Float32()}
			}
			if random.IntN(2) == 0 {
				c.Divisor = random.Float32()
			}
			changes = append(changes, c)
		}
		file.Schedule.Changes = changes
		recipe := file.Recipe(Data{Train: 30, Test: 10})
		want, _ := json.Marshal(recipe)
		if read, err := unmarshalRecipe(want); err != nil || !reflect.DeepEqual(read.Schedule, recipe.Schedule) || !bytes.Equal(recipe.Canonical(), want) {
			t.Fatalf("%s is written as %s, and read as %v: %v", want, recipe.Canonical(), read.Schedule.Changes, err)
		}
		text := string(file.YAML())
		if got := changeLines(changes); got != itemLines(changes) {
			t.Fatalf("%v is written as %q", changes, got)
		}
		edited := strings.Replace(text, changeLineStart+"{after: 2, ", "# by hand\n"+changeLineStart+"{after:  2, ", 1)
		for _, text := range []string{text, edited, strings.ReplaceAll(text, "\n", "\r\n")} {
			if read, err := Parse([]byte(text), "job.yaml"); err != nil || !reflect.DeepEqual(read.Schedule.Changes, changes) {
				t.Fatalf("%s is read as %v: %v", text, read.Schedule.Changes, err)
			}
		}
	}
}

func TestTheLongestRecordOfALoopIsRead(t *testing.T) {
	file, err := parseChanged()
	if err != nil {
		t.Fatal(err)
	}
	for epoch := range file.MaxLoopEpochs() {
		file.Schedule.Changes = append(file.Schedule.Changes, RateChange{After: 1 + epoch, Factor: 1.2345678e-6, Divisor: 1.2345678e-6, LRFactors: []float32{1.2345678e-6}})
	}
	text, recipe := file.YAML(), file.Recipe(Data{Train: 30, Test: 10}).Canonical()
	read, err := Parse(text, "job.yaml")
	if err != nil || len(read.Schedule.Changes) != file.MaxLoopEpochs() {
		t.Fatalf("%d changes are read: %v", len(read.Schedule.Changes), err)
	}
	if version := LogVersion(recipe, text); len(recipe) > 17*maxChangesSize || version != LoopLogVersion {
		t.Errorf("the recipe has %d bytes, and needs version %d of the log", len(recipe), version)
	}
	read.Schedule.Changes = append(read.Schedule.Changes, RateChange{After: maxCount, LRFactors: []float32{1}})
	if err := read.Check(); err == nil || !strings.Contains(err.Error(), "at most 400000") {
		t.Errorf("with one more change: %v", err)
	}
}

func TestOtherEpochsReplaceStopAfter(t *testing.T) {
	for override, want := range map[string]int{"epochs=4": 3, "epochs=9": 0} {
		if file, err := parseChanged(override); err != nil || file.StopAfter != want {
			t.Errorf("%s leaves stop_after %d, want %d: %v", override, file.StopAfter, want, err)
		}
	}
}
