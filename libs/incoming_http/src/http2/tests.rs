use super::*;
use h2::client::{ResponseFuture, SendRequest};
use http_body_util::Full;
use hyper_util::server::graceful::GracefulShutdown;
use tokio::{task::JoinHandle, time::sleep};

const TIMEOUT: Duration = Duration::from_secs(2);

/// The response is 1 MiB, with the request's host and path in a header.
async fn connect() -> (SendRequest<Bytes>, JoinHandle<hyper::Result<()>>) {
    let respond = |request: Request<Incoming>| async move {
        if request.uri() == "/slow" {
            sleep(TIMEOUT).await;
        }
        let asked = format!("{} {}", request.headers()[header::HOST].to_str().unwrap(), request.uri());
        Ok(Response::builder().header("asked", asked).body(Full::new(Bytes::from(vec![0; 1 << 20]))).unwrap())
    };
    let ((near, far), shutdown) = (tokio::io::duplex(1 << 20), GracefulShutdown::new());
    let server = tokio::spawn(async move { serve(far, respond, shutdown.watcher(), TIMEOUT, STREAM_WINDOW).await });
    let (client, connection) =
        h2::client::Builder::new().initial_connection_window_size(8 << 20).handshake(near).await.unwrap();
    tokio::spawn(connection);
    (client, server)
}

fn get(client: &mut SendRequest<Bytes>, path: &str) -> ResponseFuture {
    client.send_request(Request::get(format!("https://node:7500{path}")).body(()).unwrap(), true).unwrap().0
}

async fn read(response: ResponseFuture, pause: Duration) -> Result<usize, h2::Error> {
    let (mut body, mut len) = (response.await?.into_body(), 0);
    while let Some(chunk) = body.data().await.transpose()? {
        len += chunk.len();
        sleep(pause).await;
        body.flow_control().release_capacity(chunk.len())?;
    }
    Ok(len)
}

#[tokio::test]
async fn handlers_get_a_host_and_a_path() {
    let (mut client, _) = connect().await;
    assert_eq!(get(&mut client, "/a?b=%2F").await.unwrap().headers()["asked"], "node:7500 /a?b=%2F");
    assert_eq!(client.current_max_send_streams(), STREAMS_MAX as usize);
}

#[tokio::test]
async fn slow_handlers_and_readers_keep_a_connection_until_it_is_idle() {
    let (mut client, server) = connect().await;
    assert_eq!(read(get(&mut client, "/slow"), TIMEOUT / 60).await.unwrap(), 1 << 20);
    tokio::time::timeout(30 * TIMEOUT, server).await.unwrap().unwrap().unwrap();
}

#[tokio::test]
async fn an_unread_response_is_reset_and_the_others_go_on() {
    let (mut client, _) = connect().await;
    let unread = get(&mut client, "/");
    assert_eq!(read(get(&mut client, "/"), TIMEOUT / 40).await.unwrap(), 1 << 20);
    assert!(read(unread, Duration::ZERO).await.unwrap_err().is_reset());
}
