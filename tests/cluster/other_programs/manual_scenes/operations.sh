# The node that is to be repaired. Its address and its label make it a machine of its own.
NODE_HOST=127.0.0.2 start_node slides-2 --label machine=slides-2
