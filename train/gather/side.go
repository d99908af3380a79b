package gather

import (
	"fmt"

	"convoy/data/core"
	"convoy/job"
)

// storeFor makes f store its photos large enough for the input of its teacher. The job file then has
// the size, so the set can be opened again without the teacher. A job that continues a run keeps its set.
func (o Opener) storeFor(f *job.File, teacher job.Input) error {
	side, replaced := core.SideFor(teacher), replacesTeacher(*f)
	switch {
	case o.origin.continued != "", f.Schedule.Start != job.Start{}, f.Overridden("data.side"):
	case f.Data.Side == 0 && (replaced || !f.Recorded()):
		return f.Choose(job.OriginData, fmt.Sprint("data.side=", side))
	case replaced: // the file has the side of another teacher
		f.Data.Side = side
	}
	return nil
}
