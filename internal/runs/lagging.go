package runs

import (
	"slices"

	"convoy/api"
)

// farBehind is a number of steps that a worker with a fast enough link never lags.
const farBehind = 20

// WhyLagging explains why a worker gets no share while others of its job are far ahead. It returns
// "" for any other worker.
func WhyLagging(w *api.WorkerStatus, all []*api.WorkerStatus) string {
	farAhead := func(o *api.WorkerStatus) bool { return o.Job == w.Job && o.Step > w.Step+farBehind }
	if w.Problem != "" || w.Reserve || len(w.Ranges) > 0 || w.Step == 0 || !slices.ContainsFunc(all, farAhead) {
		return ""
	}
	return "it receives and applies the gradients more slowly than the others compute them"
}
