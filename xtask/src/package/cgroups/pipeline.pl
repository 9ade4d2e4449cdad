# The pipeline of guest.sh: exceeds the limit that its argument names. Perl is in every Debian.
use strict;

my $limit = shift;
exit if $limit eq 'none';

# guest.sh finds the program by this name, and looks at its cgroup first.
my $may_start;
$SIG{USR1} = sub { $may_start = 1 };
$0 = 'limit-probe';
sleep 1 until $may_start;

# Both amounts are above the kernel's limits, but harmless to the machine if those fail.
my $memory = '';
if ($limit eq 'memory') {
    vec($memory, 512 << 20, 8) = 1;
} else {
    for (1 .. 600) {
        my $child = fork;
        $0 = 'limit-probe-max' unless defined $child;
        last unless $child;
    }
}
sleep 120;
