package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/lists"
	"convoy/internal/system/failure"
	"convoy/internal/system/sleep"
	"convoy/internal/text"
	"convoy/internal/text/printable"
)

func drainCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	var reason string
	c := &cobra.Command{
		Use:   "drain NAME...",
		Short: "Take machines out of service",
		Long: `Takes machines out of service without losing a step. Their workers finish their
shares of the current step, leave their jobs, and get no others until
` + "`coordinator cluster undrain`" + `, even after a reboot. The command returns once the
workers are idle. If you interrupt it, the drain stays in force.

NAME is a host name, or the name of a machine or a worker as ` + "`cluster status`" + `
prints it. A coordinator's ID means the worker of ` + "`serve --worker`" + `.`,
		Example: `  coordinator cluster drain node7 --reason "new memory"`,
		Args:    someMachines,
		RunE: func(c *cobra.Command, args []string) error {
			return r.With(func(cl *client.Client) error {
				m, err := cl.Drain(c.Context(), args, strings.TrimSpace(reason))
				if err == nil && m.GetWorkersInService() == 0 {
					cli.Warn(c, "no worker remains in service: jobs wait until you start one, or use `coordinator cluster undrain`")
				}
				if err == nil {
					m, err = awaitIdleWorkers(c, cl, m)
				}
				if errors.Is(err, context.Canceled) {
					return failure.Interruptedf("interrupted: the drain may not have begun; see `coordinator cluster status`")
				} else if err != nil {
					return err
				}
				return showMachines(c, o, m)
			})
		},
	}
	c.Flags().StringVar(&reason, "reason", "", "`text` that cluster status shows, of at most 200 characters")
	return o.With(c)
}

func undrainCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	return o.With(&cobra.Command{
		Use:   "undrain NAME...",
		Short: "Return drained machines to service",
		Long: `Returns machines to service, so that their workers get jobs again. NAME is as for
` + "`cluster drain`" + `. A machine that is not drained does not change.`,
		Example: "  coordinator cluster undrain node7",
		Args:    someMachines,
		RunE: func(c *cobra.Command, args []string) error {
			return r.With(func(cl *client.Client) error {
				m, err := cl.Undrain(c.Context(), args)
				if err != nil {
					return err
				}
				return showMachines(c, o, m)
			})
		},
	})
}

func someMachines(_ *cobra.Command, args []string) error {
	if len(args) == 0 {
		return failure.Usagef("want the name of a machine or the ID of a worker (see `coordinator cluster status`)")
	}
	return nil
}

// awaitIdleWorkers polls the drained machines until none of their workers has a job, and returns their
// last status.
func awaitIdleWorkers(c *cobra.Command, cl *client.Client, m *api.Machines) (_ *api.Machines, err error) {
	names := lists.Map(m.GetMachines(), (*api.MachineStatus).GetName)
	for announced := false; ; announced = true {
		var busy []string
		for _, machine := range m.GetMachines() {
			if machine.GetDrain() == nil {
				return nil, fmt.Errorf("another command has returned machine %s to service: drain it again if you still want that", machine.GetName())
			}
			for _, w := range machine.GetWorkers() {
				if w.GetJob() != "" {
					busy = append(busy, fmt.Sprintf("worker %s to leave job %s", w.GetId(), w.GetJob()))
				}
			}
		}
		if len(busy) == 0 {
			return m, nil
		}
		if !announced {
			const maxNamed = 8
			cli.Note(c, printable.Text("waiting for "+lists.First(busy, maxNamed)))
		}
		if sleep.For(c.Context(), pollEvery) {
			m, err = cl.Machines(c.Context(), names)
		}
		if c.Context().Err() != nil {
			return nil, failure.Interruptedf("interrupted: the drain stays in force; see `coordinator cluster status`, or end it with `coordinator cluster undrain %s`", strings.Join(names, " "))
		} else if err != nil {
			return nil, fmt.Errorf("the drain is in force, but its workers may still have jobs: %w", err)
		}
	}
}

// DrainsJSON is what -o json prints for `cluster drain` and `cluster undrain`.
type DrainsJSON struct {
	Machines         []machineJSON `json:"machines"`
	WorkersInService uint32        `json:"workers_in_service"`
}

type machineJSON struct {
	Machine     string   `json:"machine"`
	Drained     bool     `json:"drained"`
	Reason      string   `json:"reason,omitempty"`
	LiveWorkers []string `json:"live_workers"`
}

func showMachines(c *cobra.Command, o cli.Output, m *api.Machines) error {
	machines := lists.Map(m.GetMachines(), func(s *api.MachineStatus) machineJSON {
		return machineJSON{s.GetName(), s.GetDrain() != nil, s.GetDrain().GetReason(), lists.Map(s.GetWorkers(), (*api.WorkerStatus).GetId)}
	})
	return o.Show(c, DrainsJSON{machines, m.GetWorkersInService()}, func(w io.Writer) error {
		out := cli.Printer{To: w}
		for _, machine := range machines {
			out.Printf("%s\n", printable.Text(machine.describe()))
		}
		return out.Err
	})
}

func (m machineJSON) describe() string {
	state, workers := "in service", "no live worker"
	switch len(m.LiveWorkers) {
	case 0:
	case 1:
		workers = "worker " + m.LiveWorkers[0]
	default:
		workers = "workers " + strings.Join(m.LiveWorkers, ", ")
	}
	if m.Drained {
		state = "drained" + text.If(m.Reason != "", " ("+m.Reason+")")
		workers = text.If(len(m.LiveWorkers) > 0, "idle ") + workers
	}
	return fmt.Sprintf("machine %s is %s, with %s", m.Machine, state, workers)
}
