package modelcmd

import (
	"cmp"
	"errors"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.uber.org/zap"

	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/device"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/page"
	"convoy/infer"
	"convoy/infer/inferhttp"
	"convoy/internal/cluster/metrics"
	"convoy/internal/data/imagefile"
	"convoy/internal/system/failure"
	"convoy/internal/web/auth"
)

// servedPixels is the default of --max-pixels: more than the 50 megapixels of phones.
const servedPixels = 64_000_000

type serveFlags struct {
	imageFlags
	listening page.ModelFlags
	logging   cli.Logging
	limits    inferhttp.Options
	identity  string // of the model in use: see loaded
}

func serveCommand() *cobra.Command {
	f := serveFlags{limits: inferhttp.Options{MaxBytes: inferhttp.DefaultMaxBytes, UploadTimeout: inferhttp.DefaultUploadTimeout}}
	f.deploys = true
	var own pflag.FlagSet // variables set these, as in the other servers
	c := &cobra.Command{
		Use:   "serve RUN|JOB|FILE",
		Short: "Serve a model for inference over HTTP",
		Long: `Runs an HTTP inference server. POST /predict takes an image as the request body
or as a file in a multipart form. It returns [{"label", "score"}], highest score
first, so Hugging Face's InferenceClient works with it. A model of two classes
with a decision threshold puts its decision first. A regression model returns
{"values": [{"name", "predicted_value"}]}.

The web UI at / shows class activation maps. GET /health, /model and /metrics
describe the server. On SIGTERM it finishes the requests in progress and exits.
On SIGHUP it reads the model again without losing a request, and keeps the old
one if that fails. The log says whether the model has changed.

A run must have finished, and its calibration must be that of its final weights.
To serve other weights, name the file of their checkpoint.

To listen on an address other than loopback, it needs HTTPS with a token or with
keys, or --insecure. With --require-key, it asks the coordinators at --addr
which keys are revoked.` + networkHelp,
		Example: `  coordinator model serve runs/lenet-relu-1
  coordinator model serve model.safetensors --listen :8443 --token-file token \
      --http-cert site.crt --http-key site.key`,
		Args: cli.One(aNetwork),
		RunE: func(c *cobra.Command, args []string) error {
			if err := cli.FromEnvironment(&own); err != nil {
				return err
			}
			return f.run(c, args[0])
		},
	}
	f.listening.Flags(&own)
	own.Var(cli.SizeFlag(&f.limits.MaxBytes), "max-bytes", "maximum size of a request; lowered to a quarter of the free memory")
	own.IntVar(&f.options.MaxPixels, "max-pixels", servedPixels, "maximum number of pixels in an image; each thread may need 10 bytes per pixel")
	own.IntVar(&f.limits.MaxWaiting, "max-waiting", inferhttp.DefaultMaxWaiting, "maximum number of uploaded requests that wait for a response")
	own.Var(cli.DurationFlag(&f.limits.UploadTimeout), "upload-timeout", "maximum duration of an upload")
	f.logging.Flags(&own)
	c.Flags().AddFlagSet(&own)
	f.imageFlags.flags(c)
	f.speedFlags(c)
	own.AddFlag(c.Flag("threads"))
	own.AddFlag(c.Flag(device.FlagName))
	own.AddFlag(c.Flag("precision"))
	help.Server.Add(c.Flags(), "max-bytes", "max-pixels", "max-waiting", "upload-timeout")
	help.Common(c, "listen", "best", "threads", "token-file", "http-cert", "http-key")
	return c
}

func (f *serveFlags) check() error {
	switch {
	case f.limits.MaxBytes == 0 || f.limits.MaxBytes > 512<<20:
		return failure.Usagef("--max-bytes: want more than 0 and at most 512MiB")
	case f.options.MaxPixels < 1 || f.options.MaxPixels > imagefile.MaxPixels:
		return failure.Usagef("--max-pixels %d: want 1 to %d", f.options.MaxPixels, imagefile.MaxPixels)
	case f.limits.MaxWaiting < 1:
		return failure.Usagef("--max-waiting %d: want 1 or more", f.limits.MaxWaiting)
	case f.limits.UploadTimeout <= 0 || f.limits.UploadTimeout > auth.AnswerLimit/2:
		return failure.Usagef("--upload-timeout %v: want a time above 0, up to %v", f.limits.UploadTimeout, auth.AnswerLimit/2)
	}
	return nil
}

// run listens before it opens the model, so that a wrong flag costs no download.
func (f *serveFlags) run(c *cobra.Command, name string) error {
	log, err := f.logging.Open()
	if err = cmp.Or(err, f.check()); err != nil {
		return err
	}
	hangups := make(chan os.Signal, 1) // one that comes while a model is read causes another reading
	signal.Notify(hangups, syscall.SIGHUP)
	defer signal.Stop(hangups)
	d, callers, err := f.listening.Listen(f.cluster.TLS, log)
	if err != nil {
		return err
	}
	defer d.Close()
	model, err := f.load(c, name)
	if err != nil {
		return err
	}
	f.inUse, f.identity = model.outputs, model.identity
	digest := model.Describe().Digest
	f.limits.Name = name
	if filepath.IsAbs(name) { // callers need not know this machine's folders
		f.limits.Name = filepath.Base(name)
	}
	h, routes, err := f.routes(model.Model, callers, log)
	if err != nil {
		return err
	}
	serve := func() error {
		defer f.reloadOn(c, hangups, name, h, log)()
		log.Info("serving the model", zap.String("url", d.Page().Url), zap.String("path", name), zap.String("digest", digest))
		err := d.Serve(c.Context(), routes)
		log.Info("stopped")
		return err
	}
	if callers.Keys == nil {
		return serve()
	}
	cl, err := client.Dial(f.cluster.Address, client.Options{Keys: callers.Keys})
	if err != nil {
		return err
	}
	return cli.KeepConnected(c.Context(), cl, log, serve)
}

// routes adds metrics and the log to the model's handler.
func (f *serveFlags) routes(model *infer.Model, callers auth.Callers, log *zap.Logger) (h *inferhttp.Handler, _ http.Handler, err error) {
	counted := metrics.NewModelServer(func() int { return h.Waiting() })
	if counted.RegisterBuildInfo(cli.Release()); callers.Keys != nil {
		counted.RegisterTLSKeyExpiry(callers.Keys.SavedExpires)
	}
	o := f.limits
	o.Authorize, o.OnBatch = callers.Check, counted.ObserveBatchSize
	o.OnAnswer = func(o inferhttp.Outcome) {
		counted.ObserveRequest(o.Route, o.Status, o.Took)
		if p, is := errors.AsType[*failure.PanicError](o.Err); is {
			log.Error("a request panicked", zap.Error(p), zap.String("stack", p.Stack))
		} else if o.Status == http.StatusInternalServerError {
			log.Error("a request failed", zap.Error(o.Err))
		} else if o.Err != nil {
			log.Debug("a request was refused", zap.Error(o.Err))
		}
	}
	if h, err = inferhttp.New(model, o); err != nil {
		return nil, nil, err
	}
	mux := http.NewServeMux()
	mux.Handle("/", h)
	mux.Handle("GET /metrics", callers.Only(counted.HTTPHandler()))
	return h, mux, nil
}
