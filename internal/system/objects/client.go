package objects

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"convoy/internal/system/failure"
	"convoy/internal/system/sleep"
)

const (
	firstPatience = 3 * time.Second
	firstPause    = 50 * time.Millisecond
	longestPause  = 2 * time.Second
	replacements  = 2 // how often a refused request is repeated with other credentials, without a pause
)

// Config has the settings of a Client that the environment does not give.
type Config struct {
	// Patience is how long a request is repeated; default 2 minutes. Until the server has answered
	// once, it is at most 3 s, so that a wrong endpoint is reported soon.
	Patience time.Duration
	// Renewal is how long expired credentials count as an outage, because their source may give new
	// ones; default 2 minutes. Until the server has accepted some, it is at most 3 s.
	Renewal time.Duration
	// Stall is the time without data after which a connection counts as lost; default 30 s.
	Stall time.Duration
	// Trouble is told once for each outage that requests are being repeated. It may be nil.
	Trouble func(why error)
}

type troubleKey struct{}

// WithTrouble carries a command's Config.Trouble through the public API of package data.
func WithTrouble(ctx context.Context, trouble func(why error)) context.Context {
	return context.WithValue(ctx, troubleKey{}, trouble)
}

// TroubleOf returns the function of WithTrouble, or nil.
func TroubleOf(ctx context.Context) func(why error) {
	trouble, _ := ctx.Value(troubleKey{}).(func(error))
	return trouble
}

// Client talks to the store that the environment names. It is safe for concurrent use.
type Client struct {
	config  Config
	s3      *s3.Client
	keys    keyring
	server  string   // for messages
	scheme  string   // of its URL
	regions sync.Map // of the buckets that are not in the configured region
	// virtual says that the profile puts the bucket into the host's name of a server other than Amazon's.
	// Such a name may not exist, so inPath has for each bucket which style has worked.
	virtual bool
	inPath  sync.Map

	reached, troubled atomic.Bool
}

// New reads the environment and the profile. It makes no request. As long as it finds no credentials,
// requests are not signed, which public buckets allow.
func New(ctx context.Context, c Config) (*Client, error) {
	c.Patience, c.Stall = cmp.Or(c.Patience, 2*time.Minute), cmp.Or(c.Stall, 30*time.Second)
	loaded, err := load(ctx)
	if err != nil {
		return nil, err
	}
	client := &Client{config: c, server: "Amazon S3", scheme: "https", keys: keyring{settings: variablesOfAWS(), wait: cmp.Or(c.Renewal, 2*time.Minute)}}
	style := addressingStyle()
	client.s3 = s3.NewFromConfig(loaded, withoutExtras, func(o *s3.Options) {
		client.virtual = o.BaseEndpoint != nil && style == "virtual"
		o.UsePathStyle = style == "path" || o.BaseEndpoint != nil && !client.virtual
		o.HTTPSignerV4 = leanSigner{}
		o.Retryer = aws.NopRetryer{} // do repeats requests, also those that break within the body
		// The default checksums break other servers than Amazon's.
		o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
		o.ResponseChecksumValidation = aws.ResponseChecksumValidationWhenRequired
	})
	if endpoint := client.s3.Options().BaseEndpoint; endpoint != nil {
		u, err := url.Parse(*endpoint)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || u.RawQuery != "" {
			return nil, failure.Usagef("the S3 endpoint is not of the form https://host[:port]: correct AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL or the profile's endpoint_url")
		}
		client.server, client.scheme = "the S3 server "+u.Host, u.Scheme
	}
	return client, nil
}

// attempt is what one request needs.
type attempt struct {
	ctx         context.Context
	options     func(*s3.Options)
	alive       func() // call it when data moves
	untriedHost bool   // the bucket is in the host's name, and the server may not know that style
}

// do makes a request until it succeeds, fails for good, or the patience ends. verb says what the
// request does to at.
func (c *Client) do(ctx context.Context, verb string, at Address, request func(attempt) error) error {
	var since time.Time
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		err := c.try(ctx, verb, at, request)
		if err != nil && ctx.Err() != nil {
			return ctx.Err()
		}
		own, _ := errors.AsType[*Error](err)
		if own == nil || own.Kind != ErrUnreachable && !own.lapsed {
			c.reached.Store(true)
			c.troubled.Store(false)
			return err
		}
		since = cmp.Or(since, time.Now())
		patience := c.config.Patience
		if !c.reached.Load() && !own.lapsed {
			patience = min(patience, firstPatience)
		}
		left := patience - time.Since(since)
		if own.lapsed {
			renewal := c.keys.patience()
			if renewal <= 0 || left <= 0 && patience >= c.keys.wait {
				return err
			}
			err = &Error{Kind: ErrUnreachable, text: own.text}
			if left <= 0 {
				return err // for callers that wait themselves
			}
			patience = min(patience, renewal).Round(time.Second)
		}
		if left <= 0 {
			return fmt.Errorf("%w: %s", err, cmp.Or(own.remedy, "check the network, and that AWS_ENDPOINT_URL names the right server"))
		}
		if c.config.Trouble != nil && c.reached.Load() && pause >= time.Second/2 && !c.troubled.Swap(true) {
			c.config.Trouble(fmt.Errorf("%w; trying again for %v", err, patience))
		}
		if !sleep.For(ctx, pause) {
			return ctx.Err()
		}
	}
}

// try makes a request, and again if the server refuses credentials that can be replaced. Servers have
// many codes for expired credentials, so every refusal counts. It returns an explained error.
func (c *Client) try(ctx context.Context, verb string, at Address, request func(attempt) error) error {
	keys, err := c.keys.current(ctx)
	for repeats := 0; err == nil; repeats++ {
		refusal := c.route(ctx, at.Bucket, keys, request)
		if refusal == nil {
			c.keys.accept(keys)
			return nil
		}
		a := answerOf(refusal)
		expired := a.mayBeOfCredentials() && (a.saysExpired() || c.keys.hasEnded(keys))
		next := keys
		if a.mayBeOfCredentials() && repeats < replacements {
			next, err = c.keys.replace(ctx, keys, expired || c.keys.forgotten(a))
		}
		if next == keys {
			return c.explain(refusal, verb, at, keys, expired)
		}
		keys = next
	}
	return err
}

// route makes a request. Until the server has served a bucket in the host's name, a request that fails
// so is repeated with the bucket in the path.
func (c *Client) route(ctx context.Context, bucket string, keys *lease, request func(attempt) error) error {
	if !c.virtual {
		return c.send(ctx, bucket, keys, c.s3.Options().UsePathStyle, request)
	}
	if inPath, known := c.inPath.Load(bucket); known {
		return c.send(ctx, bucket, keys, inPath.(bool), request)
	}
	served := func(err error) bool { return err == nil || answerOf(err).code == "NoSuchKey" }
	err := c.send(ctx, bucket, keys, false, func(a attempt) error {
		a.untriedHost = true
		return request(a)
	})
	if served(err) {
		c.inPath.Store(bucket, false)
		return err
	}
	other := c.send(ctx, bucket, keys, true, request)
	if served(other) {
		c.inPath.Store(bucket, true)
		return other
	}
	dns, _ := errors.AsType[*net.DNSError](err)
	if dns != nil && dns.IsNotFound || errors.As(err, new(x509.HostnameError)) {
		return other
	}
	return err
}

// send makes a request, and again if the server names another region.
func (c *Client) send(ctx context.Context, bucket string, keys *lease, inPath bool, request func(attempt) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stalled := time.AfterFunc(c.config.Stall, func() { cancel(fmt.Errorf("no data for %v", c.config.Stall)) })
	defer stalled.Stop()

	region := c.s3.Options().Region
	if known, has := c.regions.Load(bucket); has {
		region = known.(string)
	}
	a := attempt{ctx: ctx, alive: func() { stalled.Reset(c.config.Stall) }, options: func(o *s3.Options) {
		o.Region, o.UsePathStyle, o.Credentials = region, inPath, nil
		if keys.keys.HasKeys() {
			o.Credentials = aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) { return keys.keys, nil })
		}
	}}
	err := request(a)
	if right := answerOf(err).region; right != "" && right != region {
		region = right
		c.regions.Store(bucket, region)
		err = request(a)
	}
	if err == nil {
		return nil
	}
	return cmp.Or(context.Cause(ctx), err)
}

// watched is a reader that reports each read.
type watched struct {
	io.Reader
	alive func()
}

func (w watched) Read(p []byte) (int, error) {
	w.alive()
	return w.Reader.Read(p)
}
