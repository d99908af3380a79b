package follow

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"time"

	"github.com/spf13/pflag"
	"go.uber.org/zap"

	"convoy/api"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/digest"
	"convoy/internal/apitext"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/runs"
	"convoy/internal/system/bounded"
	"convoy/internal/system/failure"
	"convoy/internal/text"
	"convoy/internal/text/printable"
)

// secretVariable has no flag, because other users can read a command line.
const secretVariable = "CONVOY_WEBHOOK_SECRET"

// WebhookFlags are --webhook and its secret.
type WebhookFlags struct{ URL, secretFile string }

// Add adds the flags.
func (f *WebhookFlags) Add(flags *pflag.FlagSet) {
	flags.StringVar(&f.URL, "webhook", "", "URL to POST to when a job ends, such as a webhook of Slack or Mattermost")
	flags.StringVar(&f.secretFile, "webhook-secret-file", "", "file with the secret that signs webhook requests (default: the secret in "+secretVariable+", or none)")
	help.Monitoring.Add(flags, "webhook", "webhook-secret-file")
}

// sender returns nil without --webhook.
func (f WebhookFlags) sender() (*webhookSender, error) {
	if f.URL == "" {
		if f.secretFile != "" {
			return nil, failure.Usagef("--webhook-secret-file without --webhook: give the URL too")
		}
		return nil, nil
	}
	var secret []byte
	var err error
	source := secretVariable
	if f.secretFile != "" {
		source = "--webhook-secret-file"
		secret, err = readSecret(f.secretFile)
	} else if value := os.Getenv(secretVariable); value != "" {
		secret, err = parseWebhookSecret(value)
	}
	if err != nil {
		return nil, failure.Usagef("%s: %w", source, err)
	}
	s, err := newWebhookSender(f.URL, secret)
	if err != nil {
		return nil, failure.Usagef("--webhook: %w", err)
	}
	return s, nil
}

// readSecret keeps the path out of its errors: it may be the secret, given by mistake.
func readSecret(path string) ([]byte, error) {
	content, err := bounded.ReadFile(path, 1<<10)
	if err != nil {
		return nil, fmt.Errorf("%w: name a file that has only the secret, and that this user can read", errors.Unwrap(err))
	}
	return parseWebhookSecret(string(content))
}

// ForCluster returns the coordinator.Webhook of `serve`, or nil.
func (f WebhookFlags) ForCluster(log *zap.Logger) (func(context.Context, *api.JobStatus, iter.Seq2[*api.LedgerRow, error]) error, error) {
	to, err := f.sender()
	if to == nil {
		return nil, err
	}
	return func(ctx context.Context, s *api.JobStatus, rows iter.Seq2[*api.LedgerRow, error]) error {
		return postEnd(ctx, to, s, rows, webhookRetries{Attempts: 20, MaxPause: 5 * time.Minute, Failed: func(err error) {
			log.Warn("webhook failed, trying again", zap.String("job", s.GetJob()), zap.Error(err))
		}})
	}, nil
}

// EndJSON is the body of a call. It has no field "type", which Mattermost would interpret.
type EndJSON struct {
	ID    string          `json:"event_id"`
	Event string          `json:"event"`
	Text  string          `json:"text"`
	Job   runs.StatusJSON `json:"job_status"`
}

func postEnd(ctx context.Context, to *webhookSender, s *api.JobStatus, rows iter.Seq2[*api.LedgerRow, error], retries webhookRetries) error {
	// Two runs of `train` with one recipe have the same job ID, so the time counts too.
	id := fmt.Sprintf("evt_%.32s", digest.Of(fmt.Appendln(nil, s.GetJob(), s.GetEndedUnixNanos())))
	end := EndJSON{ID: id, Event: "job." + s.GetPhase().Name(), Text: endText(s), Job: runs.Reviewed(s, rows)}
	var body bytes.Buffer
	if err := cli.WriteJSON(&body, end); err != nil {
		return err
	}
	return to.Send(ctx, id, body.Bytes(), retries)
}

// endText returns the chat message: a line for the job, and one for each caution.
func endText(s *api.JobStatus) string {
	literal := func(words string) string { return chatLiteral(fmt.Sprintf("%.500s", printable.Text(words))) }
	line := "Job " + literal(s.GetJob())
	line += text.If(s.GetOwner() != "", " of "+literal(s.GetOwner()))
	line += fmt.Sprintf(": %s at step %d of %d", s.GetPhase().Name(), s.GetStep(), s.GetSteps())
	deciding := runs.DecidingMetrics(s.GetJobFile())
	line += text.If(s.GetValidation() != nil, ", validation "+apitext.Listed(apitext.Figures(s.GetValidation(), deciding...), ", "))
	line += text.If(s.GetHasTest(), ", test "+apitext.Listed(apitext.Figures(s.Test(), deciding...), ", "))
	line += text.If(s.GetReason() != "", ": "+literal(s.GetReason()))
	for _, c := range cautions.OfJobs(s) {
		line += "\n" + literal(c.Text)
	}
	return line
}
