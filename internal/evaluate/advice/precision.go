package advice

import (
	"time"

	"convoy/internal/prepare/resolve"
	"convoy/job"
	"convoy/models"
)

// Mixed precision deserves a mention only in a job that reaches these limits.
const (
	longRun = 10 * time.Minute
	// leastIntegerShare is of the network's multiply-adds. The other layers gain nothing.
	leastIntegerShare = 0.7
	// leastTrainedShare is for precision int16, in which frozen layers and evaluations already take integers.
	leastTrainedShare = 0.25
)

// ForPrecision returns a note if a job would be long on so many cores, and mixed precision would
// shorten it on a CPU whose integer products are the faster ones. Otherwise it returns "". f and r
// are resolved.
func ForPrecision(f job.File, r job.Recipe, cores int) string {
	if f.Gives("precision") || r.Precision == job.PrecisionMixed || r.Simulated() > 0 {
		return ""
	}
	e, err := resolve.EstimateJobTime(r)
	if err != nil || e.ComputeSeconds(1, cores) < longRun.Seconds() {
		return ""
	}
	if r.Precision == job.PrecisionInt16 && e.TrainedLayerMACFraction() < leastTrainedShare {
		return ""
	}
	if net, err := models.ForRecipe(r); err != nil || net.IntegerShare() < leastIntegerShare {
		return ""
	}
	return "`--precision mixed` would train this network faster on this CPU"
}
