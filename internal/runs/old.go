package runs

import "convoy/api"

// RunFiles says where the files of a run are. Use Open.
type RunFiles struct{ Dir, Home, Job string }

// Read returns the run's status.
func (f RunFiles) Read() (struct{ Status *api.JobStatus }, error) {
	now, err := runAt(f.Dir).read()
	return struct{ Status *api.JobStatus }{now.status}, err
}
