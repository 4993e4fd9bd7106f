FROM python:3.13-slim
RUN pip install --no-cache-dir boto3 psycopg2-binary redis
COPY shop.py /
