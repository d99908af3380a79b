package benchmarks

import (
	"context"
	"fmt"
	"strings"

	"convoy/cmd/internal/lab/scaling"
)

// A series is a subject with the flags of its calls of `coordinator bench scaling`.
type series struct {
	subject string
	calls   []string
}

const (
	computing = "--link-rate 1gbit --workers 1,2 --micro-batches 2 "
	// The sleep outlasts the delay of a job's status, so counters are read between two steps' traffic.
	sleeping  = "--batch 32 --simulate-compute 250ms "
	byLeader  = sleeping + "--model lenet-relu --workers 4 "
	byWorkers = sleeping + "--model nin --workers 8 "
)

var (
	overhead = figure("overhead, ms", "overhead_ms")
	busiest  = figure("busiest link ÷ gradient", "busiest_gradients")
	carried  = figure("carried ÷ needed", "carried_needed")
	speedUp  = figure("speed-up", "speed_up")
	coreLoad = figure("core load", "core_load")
)

func computingPart() part {
	return linksPart("computing", "Weak scaling at 1 Gbit/s", []column{figure("images/s", "images_per_second"), speedUp, overhead, busiest},
		series{"lenet-relu", []string{computing + "--model lenet-relu --batch 256"}},
		series{"nin", []string{computing + "--model nin --batch 16"}},
		series{"alexnet", []string{computing + "--model alexnet --batch 16"}},
		series{"vgg11", []string{computing + "--model vgg11 --batch 4"}})
}

func sleepingPart() part {
	return linksPart("sleeping", "Weak scaling at 1 Gbit/s, with 250 ms of simulated computation", []column{speedUp, overhead, coreLoad, busiest},
		series{"lenet-relu", []string{sleeping + "--link-rate 1gbit --model lenet-relu --workers 1,2,4,8,16,32"}},
		series{"nin", []string{sleeping + "--link-rate 1gbit --model nin --workers 1,2,4,8,16,32"}},
		series{"alexnet", []string{sleeping + "--link-rate 1gbit --model alexnet --workers 1,2,4,8"}},
		series{"vgg11", []string{sleeping + "--link-rate 1gbit --model vgg11 --workers 1,2,4"}})
}

func bytesPart() part {
	link := column{"link", func(r row) string { return r.Labels[3] }}
	return linksPart("bytes", "Other bandwidths, with simulated computation", []column{link, overhead, carried},
		series{"10mbit", []string{sleeping + "--link-rate 10mbit --model lenet-relu --workers 4,8"}},
		series{"100mbit", []string{byLeader + "--link-rate 100mbit", byWorkers + "--link-rate 100mbit"}},
		series{"10gbit", []string{byLeader + "--link-rate 10gbit", byWorkers + "--link-rate 10gbit"}},
		series{"loss", []string{byLeader + "--link-rate 1gbit --packet-loss 1", byWorkers + "--link-rate 1gbit --packet-loss 1"}})
}

func unevenPart() part {
	return linksPart("uneven", "Uneven numbers of workers at 100 Mbit/s, with simulated computation", []column{overhead, busiest},
		series{"nin", []string{sleeping + "--link-rate 100mbit --model nin --workers 1,3,5,6,7,8,12"}})
}

func linksPart(name, heading string, columns []column, all ...series) part {
	p := part{name: name, heading: heading, page: clusters, columns: append(labels("model", "workers × images", "added by"), columns...)}
	calls := map[string][]string{}
	for _, s := range all {
		p.subjects, calls[s.subject] = append(p.subjects, s.subject), s.calls
	}
	p.measure = func(ctx context.Context, m *machine, subject string) (rows []row, err error) {
		for _, flags := range calls[subject] {
			var result scaling.Result
			// A disturbed call is not repeated: the kernel's work for the links can count as that of others.
			others, err := call(ctx, &result, strings.Fields(coordinator+" bench scaling -o json --mode weak --replicas 3 --seconds 3 "+flags)...)
			if err != nil {
				return nil, err
			}
			rows, m.others = append(rows, rowsOf(result)...), append(m.others, others)
		}
		return rows, nil
	}
	return p
}

// rowsOf returns a row for each cluster. Speed and overhead have the slowest, the median and the
// fastest of a run's five parts as their samples.
func rowsOf(result scaling.Result) (rows []row) {
	link := result.Link
	if result.Loss > 0 {
		link += fmt.Sprintf(", %g %% loss", result.Loss)
	}
	for _, p := range result.Points {
		r := newRow(result.Model, fmt.Sprintf("%d × %d", p.Workers, p.Batch/p.Workers), p.AddedBy, link)
		overheadAt := func(rate float64) float64 { return max(0, 1000*float64(p.Batch)/rate-p.StepMS+p.OverheadMS) }
		r.add("images_per_second", p.Min, p.ImagesPerSec, p.Max)
		r.add("overhead_ms", overheadAt(p.Min), p.OverheadMS, overheadAt(p.Max))
		r.add("speed_up", p.SpeedUp)
		r.add("core_load", p.CoreLoad)
		r.add("busiest_gradients", p.Traffic.BusiestGradients)
		r.add("carried_needed", p.Traffic.CarriedNeeded)
		rows = append(rows, r)
	}
	return rows
}
