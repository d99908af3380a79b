package migrate

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"slices"
)

// object is a JSON object whose values keep their bytes. The recipe in a result must, because it is hashed.
type object map[string]jsontext.Value

func (o object) setDefault(key string, value jsontext.Value) {
	if o[key] == nil && value != nil {
		o[key] = value
	}
}

// Result returns the current form of a run's result.json.
func Result(stored []byte) []byte {
	var result object
	if json.Unmarshal(stored, &result) != nil || result == nil {
		return stored
	}
	renameCounts(result)
	addDataSizes(result)
	addCautionOrigins(result)
	current, err := json.Marshal(result, jsontext.PreserveRawStrings(true))
	if err != nil {
		return stored
	}
	return current
}

// renameCounts gives two counts their current names. Release 1 wrote only the old names, and releases 2 to 8 wrote both.
func renameCounts(result object) {
	for old, current := range map[string]string{"workers": "worker_count", "steps": "training_steps"} {
		result.setDefault(current, result[old])
		delete(result, old)
	}
}

// addDataSizes copies the sizes of the data set from the recipe, where release 1 has left them.
func addDataSizes(result object) {
	var recipe struct {
		Data object `json:"data"`
	}
	if result["classes"] != nil || json.Unmarshal(result["recipe"], &recipe) != nil {
		return
	}
	result.setDefault("classes", recipe.Data["classes"])
	result.setDefault("train_examples", recipe.Data["train"])
	result.setDefault("test_examples", recipe.Data["test"])
}

// addCautionOrigins gives each caution its weight, and marks those about the inputs. Until release 6, all cautions
// had the same weight, and those about the inputs had one kind.
func addCautionOrigins(result object) {
	var cautions []object
	if json.Unmarshal(result["cautions"], &cautions) != nil || slices.ContainsFunc(cautions, func(c object) bool { return c == nil }) {
		return
	}
	for _, c := range cautions {
		c.setDefault("weight", jsontext.Value(`"caution"`))
		if string(c["kind"]) == `"ambiguous_data"` {
			c.setDefault("from_inputs", jsontext.Value("true"))
		}
	}
	if current, err := json.Marshal(cautions); err == nil {
		result["cautions"] = current
	}
}
