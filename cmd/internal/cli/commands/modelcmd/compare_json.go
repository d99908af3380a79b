package modelcmd

import (
	"convoy/client/runs"
	"convoy/internal/lists"
)

// ModelComparisonJSON is what `model compare -o json` prints.
type ModelComparisonJSON struct {
	Old      contenderJSON `json:"old"`
	New      contenderJSON `json:"new"`
	Data     string        `json:"data"`
	Examples int           `json:"examples"`
	Trained  int           `json:"trained_examples"`
	Related  int           `json:"related_examples"`
	runs.CorrectionsJSON

	Groups    int    `json:"group_count"`
	GroupedBy string `json:"grouped_by,omitempty"`
	Suspected bool   `json:"groups_suspected,omitempty"`

	Gained     int       `json:"gained"`
	Lost       int       `json:"lost"`
	Difference float64   `json:"accuracy_difference"`
	Interval   []float64 `json:"difference_interval"`
	P          float64   `json:"p_value"`
	Verdict    string    `json:"verdict"`

	Classes      []classChangeJSON  `json:"class_scores"`
	GainedImages []changedImageJSON `json:"gained_images"`
	LostImages   []changedImageJSON `json:"lost_images"`
	Cautions     []runs.Caution     `json:"cautions,omitempty"`
}

type contenderJSON struct {
	Model    string   `json:"model"`
	File     string   `json:"model_file"`
	Step     int      `json:"step"`
	Digest   string   `json:"digest"`
	Correct  int      `json:"correct"`
	Accuracy float64  `json:"test_accuracy"`
	Unknown  []string `json:"unknown_classes,omitempty"`
}

type classChangeJSON struct {
	Name       string `json:"name"`
	Examples   int    `json:"examples"`
	OldCorrect int    `json:"old_correct"`
	NewCorrect int    `json:"new_correct"`
	Gained     int    `json:"gained"`
	Lost       int    `json:"lost"`
	OldFalse   int    `json:"old_false_positives"`
	NewFalse   int    `json:"new_false_positives"`
}

type changedImageJSON struct {
	File   string   `json:"example_file,omitempty"`
	Split  string   `json:"split"`
	Index  int      `json:"example_index"`
	Labels []string `json:"given_labels"`
	Old    []string `json:"old_labels"`
	New    []string `json:"new_labels"`
}

func (r compared) json() ModelComparisonJSON {
	j := ModelComparisonJSON{
		Old: r.contenderJSON(r.older, r.Old), New: r.contenderJSON(r.newer, r.New),
		Data: r.data().Name, Examples: r.Examples, Trained: r.images.trained, Related: r.images.related, CorrectionsJSON: runs.CorrectionsIn(r.newer.set.Corrected),
		Groups: r.Groups, GroupedBy: r.images.groups.Flags, Suspected: r.images.groups.Suspected,
		Gained: r.Gained, Lost: r.Lost, Difference: r.Test.Difference, Interval: []float64{r.Test.Low, r.Test.High}, P: r.Test.P, Verdict: r.verdict(),
		GainedImages: r.changedImages(r.changed(true)), LostImages: r.changedImages(r.changed(false)), Cautions: r.cautions,
	}
	for _, s := range r.classes() {
		j.Classes = append(j.Classes, classChangeJSON{r.className(s), s.Examples, s.Old, s.New, s.Gained, s.Lost, s.OldFalse, s.NewFalse})
	}
	return j
}

func (r compared) contenderJSON(m *contender, correct int) contenderJSON {
	t := m.network
	return contenderJSON{t.Recipe.Model, t.File, t.Step, t.Digest.String(), correct, r.share(correct), r.unknownTo(m)}
}

func (r compared) share(examples int) float64 { return float64(examples) / float64(r.Examples) }

// unknownTo returns the classes of the compared images that a network lacks.
func (r compared) unknownTo(m *contender) (names []string) {
	for _, s := range r.ByClass {
		if s.Examples > 0 && !m.answers.Knows(s.Class) {
			names = append(names, r.className(s))
		}
	}
	return names
}

// changedImages describes the compared images that have these indices.
func (r compared) changedImages(indices []int) []changedImageJSON {
	oldNames, newNames := r.older.network.ClassNames(), r.newer.network.ClassNames()
	named := func(classes []int32, names []string) []string {
		return lists.Map(classes, func(class int32) string { return names[class] })
	}
	return lists.Map(indices, func(i int) changedImageJSON {
		at := r.images.positions[i]
		j := changedImageJSON{
			Split: at.Split, Index: at.Index, Labels: r.labels(i),
			Old: named(r.older.answers.List[i].Classes, oldNames), New: named(r.newer.answers.List[i].Classes, newNames),
		}
		if at.Index < len(r.images.files) {
			j.File = r.images.files[at.Index]
		}
		return j
	})
}
