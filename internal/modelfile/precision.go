package modelfile

import (
	"fmt"

	"convoy/job"
	"convoy/models"
)

// These are the precisions of inference. Any model can compute in the first two.
const (
	Float32 = "fp32"
	Int16   = "int16" // as a job in mixed precision
	// PartialInt16 is that of a job with precision int16, which has integers in fewer layers.
	PartialInt16 = "partial-int16"
)

// PrecisionOf returns the precision in which the model of a recipe predicts.
func PrecisionOf(r job.Recipe) string {
	switch r.Precision {
	case job.PrecisionMixed:
		return Int16
	case job.PrecisionInt16:
		return PartialInt16
	}
	return Float32
}

// InPrecision returns the model with a Net and a Recipe that compute in Float32 or Int16. With ""
// it keeps its own precision. The result shares m's parameters.
func (m Model) InPrecision(precision string) (_ Model, err error) {
	switch precision {
	case "":
		return m, nil
	case Float32:
		m.Recipe.Precision = ""
	case Int16:
		m.Recipe.Precision = job.PrecisionMixed
	default:
		return m, fmt.Errorf("precision %.40q: want %s or %s, or none for the model's own", precision, Float32, Int16)
	}
	m.Net, err = models.ForRecipe(m.Recipe)
	return m, err
}
