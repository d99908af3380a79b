package runs

import (
	"encoding/json"
	"fmt"

	"convoy/data"
	"convoy/job"
)

// DataJSON describes the data that a job is trained and tested on.
type DataJSON struct {
	Data          string `json:"data"`
	Classes       int    `json:"classes"`
	TrainExamples int    `json:"train_examples"`
	TestExamples  int    `json:"test_examples"`
	TestSource    string `json:"test_source,omitempty"` // where the test examples come from
}

// AboutSet describes an open data set.
func AboutSet(set *data.Set) DataJSON {
	m := set.Manifest
	about := AboutRecipe(m.ForRecipe())
	about.TestSource = set.TestFrom()
	return about
}

// AboutRecipe describes the data of a recipe.
func AboutRecipe(d job.Data) DataJSON {
	return DataJSON{Data: d.Name, Classes: d.Classes, TrainExamples: d.Train, TestExamples: d.Test}
}

// DataOf describes the data of a canonical recipe, which may be another release's.
func DataOf(recipe []byte) DataJSON {
	var r job.Recipe
	if json.Unmarshal(recipe, &r) != nil {
		return DataJSON{}
	}
	return AboutRecipe(r.Data)
}

func (d DataJSON) String() string {
	if d.Data == "" {
		return ""
	}
	text := fmt.Sprintf("%s: %d classes, %d training and %d test examples", d.Data, d.Classes, d.TrainExamples, d.TestExamples)
	if d.TestSource != "" {
		text += " (" + d.TestSource + ")"
	}
	return text
}
