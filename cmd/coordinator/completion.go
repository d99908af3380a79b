package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/text"
	"convoy/job"
	"convoy/keys"
	"convoy/models"
)

// completionTimeout is how long a press of Tab waits for the cluster.
const completionTimeout = time.Second

// addCompletion sets up shell completion for c and its subcommands. A command's usage line
// says what its arguments are.
func addCompletion(c *cobra.Command) {
	for _, sub := range c.Commands() {
		addCompletion(sub)
	}
	if !c.HasSubCommands() {
		c.ValidArgsFunction = completeArgument
	}
	for flag, kind := range map[string]string{"output": "FORMAT", "model": "MODEL", "role": "ROLE", "resume": "DIR", "set": "KEY="} {
		// The only error here is that c lacks the flag.
		_ = c.RegisterFlagCompletionFunc(flag, func(c *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
			return completeKinds(c, kind, typed)
		})
	}
}

func completeArgument(c *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
	for i, word := range strings.Fields(c.Use)[1:] {
		if i == len(args) || strings.Contains(word, "...") {
			return completeKinds(c, strings.Trim(word, "[]."), typed)
		}
	}
	return nil, cobra.ShellCompDirectiveNoFileComp
}

// completeKinds completes a word of a usage line, such as JOB|RUN. If no name fits and the
// word may be a path, the shell completes paths.
func completeKinds(c *cobra.Command, kinds, typed string) (names []string, then cobra.ShellCompDirective) {
	then = cobra.ShellCompDirectiveNoFileComp
	for kind := range strings.SplitSeq(kinds, "|") {
		switch {
		case kind == "JOB":
			names = append(names, jobCompletions(c)...)
		case kind == "MODEL":
			for _, m := range models.All() {
				names = append(names, m.Name)
			}
		case kind == "ROLE":
			for _, role := range keys.Roles() {
				names = append(names, string(role))
			}
		case kind == "KEY=":
			for _, s := range job.Settings() {
				names = append(names, s.Key+"=")
			}
			then |= cobra.ShellCompDirectiveNoSpace
		case kind == "FORMAT":
			names = append(names, cli.Formats()...)
		case kind == "DIR" || kind == "FOLDER":
			then = cobra.ShellCompDirectiveFilterDirs
		case kind == strings.ToLower(kind): // a literal, such as mnist
			names = append(names, kind)
		default:
			then = cobra.ShellCompDirectiveDefault
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, typed) }), then
}

// jobCompletions returns the cluster's jobs that c can act on, or none after an error.
func jobCompletions(c *cobra.Command) (names []string) {
	r := defaultRemote()
	for name, value := range map[string]*string{"addr": &r.address, "tls": &r.tls} {
		if f := c.Flag(name); f != nil && f.Changed {
			*value = f.Value.String()
		}
	}
	r.timeout = completionTimeout
	ctx, cancel := context.WithTimeout(c.Context(), completionTimeout)
	defer cancel()
	_ = r.with(func(cl *client.Client) error { // a message would garble the line being typed
		jobs, err := cl.List(ctx)
		for _, s := range jobs {
			if actsOn(c.Name(), s.GetPhase()) {
				names = append(names, fmt.Sprintf("%s\t%s", s.GetJob(), text.Phase(s.GetPhase())))
			}
		}
		return err
	})
	return names
}

// actsOn reports whether a subcommand of job is of use for a job in phase p.
func actsOn(command string, p api.Phase) bool {
	paused := p == api.Phase_PHASE_PAUSED || p == api.Phase_PHASE_PAUSING
	switch command {
	case "cancel":
		return !p.Ended()
	case "pause":
		return !p.Ended() && !paused
	case "resume":
		return paused
	case "delete":
		return p.Ended()
	}
	return true
}
