package advice

import (
	"fmt"
	"time"

	"convoy/internal/prepare/resolve"
	"convoy/internal/text"
	"convoy/job"
)

// noticeable is the time for all exchanges of a job below which they deserve no warning.
const noticeable = 10 * time.Second

// ForMachines returns a warning if some machines with so many cores each would be slower than one
// of them, else "". f and r are resolved. The links are not known before the job runs, so it
// assumes common ones.
func ForMachines(f job.File, r job.Recipe, machines, cores int) string {
	if machines < 2 || r.Simulated() > 0 {
		return ""
	}
	e, err := resolve.EstimateJobTime(r)
	if err != nil {
		return ""
	}
	remedy := fmt.Sprintf("`--plan-for %d` chooses settings for them, and says how many pay", machines)
	if f.PlanFor >= machines {
		remedy = "use one machine, unless the links are faster"
	}
	duration := func(seconds float64) time.Duration { return time.Duration(seconds * float64(time.Second)) }
	exchange, saved := duration(e.CommunicationSeconds()), duration(e.ComputeSeconds(1, cores)-e.ComputeSeconds(machines, cores))
	if exchange < max(saved, noticeable) {
		return ""
	}
	return fmt.Sprintf("on links of 1 Gbit/s, %d machines would exchange gradients for about %s to save %s of arithmetic: %s",
		machines, text.Roughly(exchange), text.Roughly(saved), remedy)
}
