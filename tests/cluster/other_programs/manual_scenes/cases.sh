# A team with one member, and a slide to upload.
head -c 12 /dev/urandom | base64 >password
microtome users add pathologist --password-file password
microtome teams add Histology --administrator pathologist
cp slide.svs "S26-1202 B1 HE.svs"
# The token must outlast the consultation.
MICROTOME_TOKEN=$(microtome cluster token --expires-in 30d)

# The check of the scan is over before the case is closed.
before_2() { eventually '{ microtome find --verdict good; microtome find --verdict look; } | grep S26-1202'; }
