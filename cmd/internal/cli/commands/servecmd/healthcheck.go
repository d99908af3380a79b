package servecmd

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/system/failure"
	"convoy/internal/web/auth"
)

// HealthcheckCommand returns `coordinator healthcheck`.
func HealthcheckCommand() *cobra.Command {
	var r remote.Flags
	var o cli.Output
	var url string
	c := &cobra.Command{
		Use:   "healthcheck",
		Short: "Check that a coordinator is serving",
		Long: `Exits with 0 if the coordinator at --addr is serving: it knows a leader, is a
voter, and has caught up with the Raft log and the states of the running jobs.
In a rolling restart, it is then safe to stop the next coordinator. The command
prints nothing on success. Otherwise it says what the coordinator is waiting
for. Containers use it as their health check. A coordinator with --tls, --init or
a token answers only holders of a key. Others answer everyone.

With --url it checks ` + "`model serve`" + ` instead. It sends no secret, and accepts any
certificate.`,
		Example: "  coordinator healthcheck --addr 127.0.0.1:7070",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			var err error
			if url != "" {
				err = checkURL(c.Context(), url, r.Timeout)
			} else {
				err = r.WithAnyAccount(func(cl *client.Client) error { return cl.Health(c.Context()) })
			}
			if o == cli.JSON {
				return errors.Join(err, cli.WriteJSON(c.OutOrStdout(), HealthJSON{cmp.Or(url, r.Address), err == nil}))
			}
			return err
		},
	}
	r.Flags(c, 3*time.Second)
	c.Flags().StringVar(&url, "url", "", "URL of an inference server to check instead, such as http://127.0.0.1:8080")
	o.Flag(c)
	return c
}

// checkURL asks the server of a model, in a container that has no curl.
func checkURL(ctx context.Context, url string, timeout time.Duration) error {
	base, err := auth.ParseURL(strings.TrimSuffix(url, "/health"))
	if err != nil {
		return failure.Usagef("--url: %w", err)
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, base.JoinPath("health").String(), nil)
	if err != nil {
		return err
	}
	// The certificate has the server's public name, not the one within its container.
	direct := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}
	answer, err := (&http.Client{Transport: direct, Timeout: timeout}).Do(r)
	if err != nil {
		return fmt.Errorf("%w: start `coordinator model serve`, or correct --url", err)
	}
	_ = answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("%s answers with status %d: give --url the URL that `coordinator model serve` logs", r.URL, answer.StatusCode)
	}
	return nil
}

// HealthJSON is what `healthcheck -o json` prints.
type HealthJSON struct {
	Address string `json:"address"`
	Serving bool   `json:"serving"`
}
