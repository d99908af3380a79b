package remote

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/internal/system/host"
	"convoy/internal/text"
)

// Deleting has the flags of the commands that delete.
type Deleting struct {
	cli.Output
	yes, DryRun bool
	listed      bool // the user has seen the tables of the plan
}

func (d *Deleting) Flags(c *cobra.Command) {
	d.Flag(c)
	c.Flags().BoolVarP(&d.yes, "yes", "y", false, "do not ask for confirmation")
	c.Flags().BoolVar(&d.DryRun, "dry-run", false, "show what would be deleted, and change nothing")
}

// CarryOut deletes what a plan lists and prints it. With ask, the user first confirms it.
func (d *Deleting) CarryOut(c *cobra.Command, cl *client.Client, plan *api.Deletion, ask bool) error {
	verb := "would delete"
	if !d.DryRun {
		if ask {
			if err := d.Confirm(c, plan); err != nil {
				return err
			}
		}
		if err := cl.Delete(c.Context(), plan); err != nil {
			return err
		}
		verb = "deleted"
	}
	return d.Show(c, d.DeletionOf(plan), func(w io.Writer) error { return d.PrintDeletion(w, verb, plan) })
}

// Confirm shows a plan on stderr, and returns nil if the user agrees.
func (d *Deleting) Confirm(c *cobra.Command, plan *api.Deletion) error {
	if d.yes || len(plan.GetJobs())+len(plan.GetSets()) == 0 {
		return nil
	}
	if err := d.PrintDeletion(c.ErrOrStderr(), "would delete", plan); err != nil {
		return err
	}
	return cli.Confirm(c, "Delete", "deleted")
}

func (d *Deleting) PrintDeletion(w io.Writer, verb string, plan *api.Deletion) error {
	const shown = 50
	jobs := plan.GetJobs()[:min(len(plan.GetJobs()), shown)]
	if !d.listed {
		d.listed = true
		if err := printStored(w, jobs, plan.GetSets()); err != nil {
			return err
		}
	}
	var parts []string
	if n := len(plan.GetJobs()) + int(plan.GetMoreJobs()); n > shown {
		parts = append(parts, fmt.Sprintf("%d jobs (the first %d are shown)", n, shown))
	} else if n > 0 {
		parts = append(parts, text.NumberOf(n, "job"))
	}
	if n := len(plan.GetSets()); n > 0 {
		blobs := 0
		for _, s := range plan.Sets {
			if s.IsBlob() {
				blobs++
			}
		}
		parts = append(parts, countSets(n, blobs))
	}
	line := "nothing to delete"
	if len(parts) > 0 {
		line = fmt.Sprintf("%s %s: %s on each coordinator", verb, strings.Join(parts, " and "), host.Bytes(plan.GetBytes()))
	}
	_, err := fmt.Fprintln(w, line)
	return err
}

type DeletionJSON struct {
	storedJSON
	MoreJobs uint32 `json:"more_jobs,omitempty"`
	DryRun   bool   `json:"dry_run"`
}

func (d *Deleting) DeletionOf(plan *api.Deletion) DeletionJSON {
	return DeletionJSON{storedOf(plan.GetJobs(), plan.GetSets(), plan.GetBytes()), plan.GetMoreJobs(), d.DryRun}
}
