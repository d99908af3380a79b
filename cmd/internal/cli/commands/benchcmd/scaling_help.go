package benchcmd

const scalingHelp = `Trains a job for a few seconds with each number of workers. Prints throughput,
speed-up over the best single worker, efficiency, how many workers computed, how
they spend their time, and the common digest. The single worker also waits for
its network link. So the command then prints the speed-up over ` + "`train`" + ` on one
machine, on which it bases its verdict. It measures ` + "`train`" + ` with one worker's
threads and batch; for an existing cluster it estimates that figure. If a size
fails or does not get its workers, the smaller sizes are still printed.

The job is a job file, a run's folder, or the FOLDER and the flags of ` + "`train`" + `.
Of a job with stages, such as fine-tuning, the last stage is measured. With no
more than --model, --batch and --micro-batches, the network trains on generated
images.

With --addr, CONVOY_ADDR or a login, the command measures that cluster, on
1 to all of its workers unless you give --workers. It deletes its jobs
afterwards. If no cluster is named, it starts a cluster of real processes on
this machine for each number of workers and of coordinators. So it does with
--local, and with the flags for such clusters: --replicas, --threads,
--link-rate, --worker-bin and --to-accuracy. On Linux each worker gets its own
cores while there are enough.

With --simulate-compute workers sleep instead of computing, while all traffic is
real: that measures the coordination, with up to 64 workers. It starts clusters
on this machine unless you give --addr.

With --link-rate each coordinator and worker has a network link of its own, as
on separate computers. The link has that bandwidth in each direction.
Coordinators then run the NATS servers. The command also prints the busiest
link, how many gradients it carried in a step, and the bytes on all links
relative to those that the protocol needs. This needs root on Linux. The
machine's own network interfaces are not used. A list, such as
1gbit,1gbit,100mbit, gives the workers w1, w2 and so on unequal links. Further
workers and the coordinators get its first rate. Each size takes the workers
with the fastest links.

With --to-accuracy it estimates how long jobs take to reach an accuracy, for
each number of workers and each link. A job is trained in this process, once for
each of --local-steps. With --plan-for it is also trained without the plan, and
speed-ups refer to the better job for one machine. Runs stay in --runs, where
later calls reuse or resume them. You can also name a run's folder, which is not
changed. A worker's compute time, with the optimizer's update, is measured on
this machine. Then a cluster of workers that sleep for that time measures the
rest of a step, or --calculate derives it from the size of the traffic. A single
worker is assumed to have no network traffic. Beside a file or a run, --model
times another network, and assumes that it needs the same epochs. For
regression the goal is an R².`

const scalingExamples = `  coordinator bench scaling photos --addr 192.168.1.20:7070 --plot scaling.svg
  coordinator bench scaling --local examples/lenet.yaml
  coordinator bench scaling --workers 1,2 --replicas 1,3 --model lenet
  coordinator bench scaling --workers 2 --replicas 3 --model alexnet --batch 32 -o json
  coordinator bench scaling --workers 1,4,16,64 --simulate-compute 50ms --plot coordination.svg
  sudo coordinator bench scaling --link-rate 1gbit --model nin --simulate-compute 1s
  sudo coordinator bench scaling examples/lenet.yaml --to-accuracy 0.95 --local-steps 1,8 --workers 4 --link-rate 10mbit,1gbit`
