# A cluster that was restored from a backup. The backup has a link, and lacks one slide.
source "$(dirname "${BASH_SOURCE[0]}")/further_cluster.sh"
start_cluster slides
microtome put report.pdf --space lab --wait
microtome shares add lab --hide nothing
microtome cluster backup Monday.backup
mv slide.svs liver.svs
microtome put liver.svs --space lab --wait
kill -9 "$(cat slides.pid)"
eventually "! kill -0 $(cat slides.pid)"
microtome cluster restore Monday.backup --id 1 --data-dir restored
start_coordinator restored
eventually 'microtome cluster recover --dry-run 2>&1 | grep "1 file can be"'

before_2() { eventually "! microtome cluster review --json | grep '\"blocks\": *true'"; }
