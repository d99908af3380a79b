#!/bin/bash
# Trains one run on all nodes of a job. Give it the flags of `coordinator train`, with an --out on a
# shared file system. Options before the file's name override those below:
#
#   sbatch --nodes=8 --time=12:00:00 train.sbatch photos --out runs/photos
#
#SBATCH --job-name=convoy
#SBATCH --nodes=3
#SBATCH --ntasks-per-node=1
#SBATCH --exclusive
#SBATCH --mem=0
#SBATCH --time=04:00:00
#SBATCH --signal=USR1@120
#SBATCH --requeue
#SBATCH --open-mode=append

# The run's folder is that of --out, or else of --resume.
out='' resume='' flag=''
for word; do
	case $flag in
	--out) out=$word ;;
	--resume) resume=$word ;;
	esac
	case $word in
	--out=*) out=${word#*=} ;;
	--resume=*) resume=${word#*=} ;;
	esac
	flag=$word
done
tasks=${out:-${resume%/job.yaml}}/tasks
rm -f -- "$tasks/exit-code"

# The other tasks go on if one is killed. If a node fails, Slurm requeues the job. Do not add --no-kill:
# after the loss of the first node, such a job can stay idle until its time limit.
options=(--kill-on-bad-exit=0 --wait=0)
if [ "${SLURM_HET_SIZE:-1}" -gt 1 ]; then
	options+=(--het-group="0-$((SLURM_HET_SIZE - 1))")
elif [ -n "${SLURM_CPUS_PER_TASK:-}" ]; then
	options+=(--cpus-per-task="$SLURM_CPUS_PER_TASK") # some releases of srun do not inherit it
fi
srun "${options[@]}" coordinator train --distributed "$@"
code=$?

# srun reports a task that was killed, whatever has become of the run. So the run's own code counts.
ls -- "$tasks" &>/dev/null # an NFS client forgets that the file was missing
if [ -s "$tasks/exit-code" ]; then
	code=$(<"$tasks/exit-code")
fi

# 130: the signal before the time limit has interrupted the run. Slurm itself requeues a job only after
# pre-emption or the failure of a node. In an array, one element's SLURM_JOB_ID names all of them.
if [ "$code" -eq 130 ] && [ -n "${SLURM_ARRAY_JOB_ID:-}" ]; then
	scontrol requeue "${SLURM_ARRAY_JOB_ID}_$SLURM_ARRAY_TASK_ID"
elif [ "$code" -eq 130 ]; then
	scontrol requeue "$SLURM_JOB_ID"
fi
exit "$code"
